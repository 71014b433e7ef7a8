package disk

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
)

func TestDataThatIsReplacedDoesNotCountAsShrinkage(t *testing.T) {
	t.Parallel()
	s := openLazy(t, vfs.NewMem())
	for range 100 {
		putValue(t, s, "key", false)
		commitNow(t, s, func(tx *store.Tx) { tx.Delete("table", "key") })
	}
	if shrunk := s.machine.shrunk.total(); shrunk < 3000 || shrunk >= 6000 {
		t.Errorf("the store has shrunk by %d bytes, and one value has 3000", shrunk)
	}
}

func TestTheReclaimerWaitsForTheEndOfADeletion(t *testing.T) {
	t.Parallel()
	var trigger reclaimTrigger
	var due []int
	for second := range 30 {
		if trigger.isDue(int64(min(second, 15)), second >= 25) {
			due = append(due, second)
		}
	}
	if want := []int{maxReclaimDelay + 1, 16, 25}; !slices.Equal(due, want) {
		t.Errorf("it was due in the seconds %v, want %v", due, want)
	}
}

func TestOnlyCompactionsThatPayAreChosen(t *testing.T) {
	t.Parallel()
	rule := reclaimRule{ratio: 4, minGain: 10, maxSize: 100}
	for name, c := range map[string]struct {
		sizes, gains []int64
		want         [][2]int
	}{
		"a small part of a shard": {[]int64{1000}, []int64{100}, nil},
		"a shard above the limit": {[]int64{1000}, []int64{200}, [][2]int{{0, 0}}},
		"too little":              {[]int64{9}, []int64{9}, nil},
		"small gains together":    {[]int64{6, 20, 6, 5}, []int64{6, 0, 6, 0}, [][2]int{{0, 2}}},
		"live data in between": {
			[]int64{10, 500, 10}, []int64{10, 0, 10}, [][2]int{{0, 0}, {2, 2}},
		},
		"more than fits": {[]int64{50, 50, 50}, []int64{50, 50, 50}, [][2]int{{0, 1}, {2, 2}}},
	} {
		var shards []shardRange
		for n, size := range c.sizes {
			shards = append(shards, shardRange{first: n, last: n, size: size, gain: c.gains[n]})
		}
		var got [][2]int
		for _, r := range rule.choose(shards) {
			got = append(got, [2]int{r.first, r.last})
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTheSurveyFindsWhatWasDeletedBeforeTheStart(t *testing.T) {
	t.Parallel()
	rc := reclaimer{db: openDatabase(t, vfs.NewMem()), shrunk: new(shrinkage)}
	key := valueKey(nil, 3, "table", "key")
	err := errors.Join(rc.db.Set(key, make([]byte, 5000), pebble.NoSync),
		rc.db.Set(key, nil, pebble.NoSync), rc.surveyIfDue(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	if got := rc.shrunk[3].Load(); got < 5000 || got != rc.shrunk.total() {
		t.Errorf("the shard has shrunk by %d of %d bytes", got, rc.shrunk.total())
	}
}
