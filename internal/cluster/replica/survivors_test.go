package replica

import (
	"testing"

	"github.com/uniomq/unio/store/wire"
)

func TestEachGroupComesFromItsBestCopy(t *testing.T) {
	t.Parallel()
	of := map[uint64]*Positions{1: {}, 2: {}, 3: {}}
	for _, all := range of {
		for n := range all {
			all[n] = Position{Term: 2, Index: 10, Voters: []uint64{1, 2, 9}}
		}
	}
	of[2][1].Index++
	of[2][2].Index, of[3][2].Term = 99, 3
	if from, stuck := Best(of, 1); stuck || [3]uint64(from[:]) != [3]uint64{1, 2, 3} {
		t.Errorf("from %v; stuck: %v", from[:3], stuck)
	}
	of[1][3], of[2][3], of[3][3].Voters = Position{}, Position{}, []uint64{3, 8, 9}
	if from, stuck := Best(of, 1); !stuck || from[3] != 3 {
		t.Errorf("the last copy is at %d; stuck: %v", from[3], stuck)
	}
}

// The leader has told nobody that the last entry is committed.
func TestATailHasWhatIsNotAppliedYet(t *testing.T) {
	t.Parallel()
	change := Change{Name: "n", Kind: Replace, Data: []byte("new")}
	entry := entryOf(7, 1, []changePart{{Change: change}})
	tail := Tail{Entries: [][]byte{nil, []byte("{}"), entry}, Documents: wire.AppendText(nil, "")}
	data, err := tail.documents()
	ds := new(documents)
	if err != nil || ds.decode(data) != nil || string(ds.all["n"].Data) != "new" {
		t.Errorf("got %+v, %v", ds, err)
	}
}
