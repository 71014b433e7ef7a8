package sparkplug

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestMessagesHaveTheTopicsOfTheirBirths(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"spBv1.0/g/NDATA/n":        "spBv1.0/g/NBIRTH/n",
		"a/spBv1.0/NDATA/DCMD/n/d": "a/spBv1.0/NDATA/DBIRTH/n/d",
		"spBv1.0/STATE/host":       "",
		"other/g/NDATA/n":          "",
	} {
		if got := BirthTopic(name); got != want {
			t.Errorf("%s: %q", name, got)
		}
	}
	got := WithBirths([]string{"spBv1.0/+/DDATA/#", "spBv1.0/+/DCMD/#", "t"})
	if !slices.Equal(got[3:], []string{"spBv1.0/+/DBIRTH/#"}) {
		t.Error(got)
	}
}

// Births and messages share milliseconds. With odd seeds payloads repeat, and the clock goes back.
func TestAMessageNeverFindsAnotherBirthThanItsOwn(t *testing.T) {
	t.Parallel()
	type message struct {
		at             int64
		payload, birth string
	}
	for seed := range uint64(2000) {
		r, rough := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		var h History
		var all []message
		at, birth := int64(100), ""
		for i := range 30 {
			at += int64(r.IntN(2))
			if rough && r.IntN(10) == 0 {
				at -= int64(r.IntN(5))
			}
			if r.IntN(6) == 0 {
				birth = strconv.Itoa(r.IntN(3))
				h.Born(at, []byte(birth))
				continue
			}
			if rough {
				i %= 2
			}
			all = append(all, message{at, strconv.Itoa(i), birth})
			h.Note(at, []byte(strconv.Itoa(i)))
		}
		for _, m := range all {
			got := string(h.Find(m.at, []byte(m.payload)))
			if got != m.birth && (got != "" || !rough) {
				t.Fatalf("seed %d: %v finds %q in %+v", seed, m, got, h.Births)
			}
		}
	}
}

func TestABirthOfTheQueueTakesItsPlace(t *testing.T) {
	t.Parallel()
	var h History
	h.Born(30, []byte("a"))
	h.Restore([]Declaration{{At: 10, Metrics: []byte("a")}})
	h.Recover(10, []byte("a"))
	h.Recover(20, []byte("b"))
	for at, want := range map[int64]string{9: "", 10: "a", 20: "", 21: "b", 30: "a"} {
		if got := string(h.Find(at, nil)); got != want {
			t.Errorf("at %d: %q", at, got)
		}
	}
}
