package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store/memory"
)

// cluster is a files.Shared that gives each text to its nodes at once.
type cluster struct {
	files.Alone
	text  []byte
	nodes []*List
}

func newCluster(t testing.TB, nodes int) *cluster {
	t.Helper()
	c := new(cluster)
	for range nodes {
		l := NewList(c)
		if err := l.Load(memory.New()); err != nil {
			t.Fatal(err)
		}
		c.nodes = append(c.nodes, l)
	}
	return c
}

func (c *cluster) Read(string) ([]byte, bool) { return c.text, c.text != nil }

func (c *cluster) Change(_ string, change func([]byte) ([]byte, error)) (bool, error) {
	text, err := change(c.text)
	if err != nil {
		return true, err
	}
	return true, c.publish(text)
}

func (c *cluster) publish(text []byte) (err error) {
	c.text = text
	for _, l := range c.nodes {
		err = errors.Join(err, l.Use(text))
	}
	return err
}

// releasedText encodes bans as the releases up to 0.3.0 do.
func releasedText(t testing.TB, all []Imposed) []byte {
	t.Helper()
	type versioned struct {
		Version int `json:"version"`
		Imposed
	}
	bans := []versioned{}
	for _, b := range all {
		bans = append(bans, versioned{1, b})
	}
	text, err := json.Marshal(bans)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// filled returns a single broker's List, or a node of a cluster of three, that has some bans.
func filled(t testing.TB, bans int, shared bool) *List {
	t.Helper()
	all, now := make([]Imposed, bans), time.Now()
	for i := range all {
		all[i] = Imposed{
			ID: fmt.Sprint("B", i), Client: fmt.Sprint("device", i), Since: now,
			Until: now.Add(time.Hour), By: "root", Why: "floods",
		}
	}
	text := releasedText(t, all)
	if shared {
		c := newCluster(t, 3)
		if err := c.publish(text); err != nil {
			t.Fatal(err)
		}
		return c.nodes[0]
	}
	s, l := memory.New(), NewList(nil)
	if err := errors.Join(Import(s, text), l.Load(s)); err != nil {
		t.Fatal(err)
	}
	return l
}

// renewer returns a function that imposes the oldest ban of a filled List again. That does all the
// work of a new ban, but keeps the length of the list, and is possible beyond MaxImposed.
func renewer(t testing.TB, bans int, shared bool) func() {
	t.Helper()
	l, turn := filled(t, bans, shared), 0
	return func() {
		now := time.Now()
		b := Imposed{Client: fmt.Sprint("device", turn%bans), Since: now, Until: now.Add(time.Hour)}
		if _, err := l.Impose(b); err != nil {
			t.Fatal(err)
		}
		turn++
	}
}

func BenchmarkImpose(b *testing.B) {
	for _, mode := range []string{"alone", "3-nodes"} {
		for _, bans := range []int{100, 1000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d-bans", mode, bans), func(b *testing.B) {
				renew := renewer(b, bans, mode != "alone")
				b.ReportAllocs()
				for b.Loop() {
					renew()
				}
			})
		}
	}
}

// Each ban that is encoded or decoded takes several allocations.
func TestABanDoesNotEncodeOrDecodeTheOthers(t *testing.T) {
	for _, shared := range []bool{false, true} {
		few := testing.AllocsPerRun(20, renewer(t, 10, shared))
		many := testing.AllocsPerRun(20, renewer(t, MaxImposed, shared))
		if many > 2*few {
			t.Errorf("shared %v: %v allocations with 10 bans, but %v with %d",
				shared, few, many, MaxImposed)
		}
	}
}

// A single broker and the nodes of a cluster get the same random changes as a plain slice. Some
// come from a node of an earlier release, which replaces a ban in its place.
func TestAllListsAgreeAfterEachChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 0))
		s, c := memory.New(), newCluster(t, 2)
		alone := loaded(t, s)
		var want []Imposed
		for step := range 300 {
			time.Sleep(time.Minute)
			now, node := time.Now().UTC(), c.nodes[random.IntN(2)]
			want = slices.DeleteFunc(want, func(b Imposed) bool { return !b.Until.After(now) })
			b := Imposed{
				ID: fmt.Sprint(step), Client: fmt.Sprint(random.IntN(12)), Why: `<"},{">`,
				Since: now, Until: now.Add(time.Duration(1+random.IntN(30)) * time.Minute),
			}
			i := slices.IndexFunc(want, func(old Imposed) bool { return old.Client == b.Client })
			if i >= 0 && b.Until.Before(want[i].Until) {
				for _, l := range []*List{alone, node} {
					if _, err := l.Impose(b); !errors.As(err, new(*LongerBanError)) {
						t.Fatalf("step %d: a shorter ban gets %v", step, err)
					}
				}
				b.Until = want[i].Until
			}
			var err error
			switch kind := random.IntN(3); {
			case i >= 0 && kind == 0:
				_, errAlone := alone.Lift(want[i].ID)
				_, errNode := node.Lift(want[i].ID)
				err = errors.Join(errAlone, errNode)
				want = slices.Delete(want, i, i+1)
			case i >= 0 && kind == 1:
				want[i] = impose(t, alone, b)
				err = c.publish(releasedText(t, want))
			default:
				impose(t, alone, b)
				impose(t, node, b)
				if i >= 0 {
					b.ID = want[i].ID
					want = slices.Delete(want, i, i+1)
				}
				want = append(want, b)
			}
			if err != nil {
				t.Fatal(err)
			}
			if text := releasedText(t, want); string(c.text) != string(text) {
				t.Fatalf("step %d: the cluster has\n%s, want\n%s", step, c.text, text)
			}
			byAge := slices.SortedFunc(slices.Values(want),
				func(a, b Imposed) int { return a.Since.Compare(b.Since) })
			for i, l := range []*List{alone, loaded(t, s), c.nodes[0], c.nodes[1]} {
				if got := l.All(); !slices.Equal(got, byAge) || len(l.current()) != len(want) {
					t.Fatalf("step %d: list %d has\n%v, want\n%v", step, i, got, byAge)
				}
			}
		}
	})
}

func TestADamagedTextIsRefusedThoughItsBansAreKnown(t *testing.T) {
	t.Parallel()
	l := filled(t, 3, true)
	text, _ := l.document.Read()
	for end := 1; end < len(text); end++ {
		cut := string(text[:end])
		for _, damaged := range []string{cut, cut + ",]"} {
			if err := l.Use([]byte(damaged)); err == nil || len(l.All()) != 3 {
				t.Fatalf("%s: %v, %d bans", damaged, err, len(l.All()))
			}
		}
	}
}

func TestANodeWhoseClockWasAheadRemovesNoBanOfTheCluster(t *testing.T) {
	defer clock.Shift(0)
	synctest.Test(t, func(t *testing.T) {
		c, now := newCluster(t, 1), clock.Now()
		clock.Shift(48 * time.Hour)
		err := c.publish(releasedText(t, []Imposed{
			{ID: "a", Client: "a", Since: now, Until: now.Add(time.Hour)},
			{ID: "b", Client: "b", Since: now},
		}))
		if err != nil {
			t.Fatal(err)
		}
		clock.Shift(0)
		l := c.nodes[0]
		l.ClockSet(-48 * time.Hour)
		impose(t, l, Imposed{ID: "c", Client: "c", Since: now})
		if all := l.All(); len(all) != 3 {
			t.Errorf("the bans are %v", all)
		}
	})
}
