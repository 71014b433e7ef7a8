package mode

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// An event is a message with a number, or only a reading of the clock if it has no key.
type event struct {
	at  int64
	key string
	n   int
}

const (
	firstTime = 1_700_000_000_000
	// tick is the resolution of the model's clock. It makes many events fall on a deadline.
	tick = 250
)

// randomEvents returns bursts and pauses, with some messages that are late. The last event is long
// after all others.
func randomEvents(random *rand.Rand, count int) (all []event) {
	now, keys := int64(firstTime), 1+random.IntN(30)
	for range count {
		if random.IntN(4) == 0 {
			now += tick * random.Int64N(1+random.Int64N(24))
		}
		e := event{at: now, key: fmt.Sprint("k", random.IntN(keys)), n: random.IntN(6)}
		switch random.IntN(12) {
		case 0:
			e.key = ""
		case 1:
			e.at -= tick * random.Int64N(20)
		}
		all = append(all, e)
	}
	return append(all, event{at: now + 60_000})
}

// modelKey is the naive model of one key. It looks at everything on each tick of the clock.
type modelKey struct {
	Settings
	key string
	out []string

	windows      map[int64][]int
	passed, held *int
	intervalEnd  int64 // 0: there is no interval

	heard, lastSeen, reported int64
}

func (k *modelKey) pass(n int, now int64) {
	k.out = append(k.out, fmt.Sprintf(`{"n":%d}`, n))
	k.passed, k.held = &n, nil
	if k.Throttle > 0 {
		k.intervalEnd = now + k.Throttle.Milliseconds()
	}
}

func (k *modelKey) report(state string) {
	k.out = append(k.out,
		fmt.Sprintf(`{"key":%q,"state":%q,"last_seen":%d}`, k.key, state, k.lastSeen))
}

func (k *modelKey) tick(now int64) {
	start := now - (k.Window + Grace).Milliseconds()
	if all := k.windows[start]; all != nil {
		sum := 0
		for _, n := range all {
			sum += n
		}
		k.out = append(k.out, fmt.Sprintf(`{"key":%q,"start":%d,"end":%d,"count":%d,"n":{"min":%d,`+
			`"max":%d,"avg":%v,"sum":%d,"first":%d,"last":%d}}`, k.key, start,
			start+k.Window.Milliseconds(), len(all), slices.Min(all), slices.Max(all),
			float64(sum)/float64(len(all)), sum, all[0], all[len(all)-1]))
	}
	if now == k.intervalEnd {
		k.intervalEnd = 0
		if k.held != nil {
			k.pass(*k.held, now)
		}
	}
	if k.Silence > 0 && now == k.heard+k.Silence.Milliseconds() {
		k.reported = now
		k.report("silent")
	}
	if k.Silence > 0 && now == k.reported+k.Forget.Milliseconds() {
		k.reported, k.lastSeen = 0, 0
	}
}

func (k *modelKey) message(e event, now int64) {
	switch {
	case k.Window > 0:
		length := k.Window.Milliseconds()
		start := e.at / length * length
		for start+length+Grace.Milliseconds() <= now {
			start += length
		}
		k.windows[start] = append(k.windows[start], e.n)
	case k.Silence > 0:
		k.heard, k.lastSeen = now, max(k.lastSeen, e.at)
		if k.reported != 0 {
			k.reported = 0
			k.report("back")
		}
	case k.Changes && k.passed != nil && math.Abs(float64(e.n-*k.passed)) <= k.Deadband:
		k.held = nil
	case k.intervalEnd != 0:
		k.held = &e.n
	default:
		k.pass(e.n, now)
	}
}

// model returns the results of each key.
func model(s Settings, events []event) map[string][]string {
	keys, now := make(map[string]*modelKey), events[0].at
	for _, e := range events {
		for now < e.at {
			now += tick
			for _, k := range keys {
				k.tick(now)
			}
		}
		if e.key == "" {
			continue
		}
		if keys[e.key] == nil {
			keys[e.key] = &modelKey{Settings: s, key: e.key, windows: make(map[int64][]int)}
		}
		keys[e.key].message(e, now)
	}
	all := make(map[string][]string)
	for name, k := range keys {
		all[name] = k.out
	}
	return all
}

// disk is a store for the segments of a Table.
type disk map[string][]byte

func (d disk) stored(fingerprint string) Stored {
	stored := Stored{
		Fingerprint: fingerprint,
		NewName:     func(n uint64) string { return strconv.FormatUint(n, 10) },
	}
	for name, data := range d {
		stored.Segments = append(stored.Segments, Segment{name, data})
	}
	return stored
}

func (d disk) load(t testing.TB, s Settings) *Table {
	t.Helper()
	table, _, _, err := Load(s, d.stored("test"))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func (d disk) save(table *Table) {
	put, deleted := table.Save()
	d[put.Name] = put.Data
	for _, name := range deleted {
		delete(d, name)
	}
}

func inputOf(t testing.TB, key, result string) Input {
	t.Helper()
	v, err := value.Parse(result)
	if err != nil {
		t.Fatal(err)
	}
	packed, err := Pack(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	origin := AppendOrigin(nil, &store.Message{Topic: key}, false)
	return Input{Key: []byte(key), Value: packed, Origin: origin}
}

// takeResults adds the results of a Table as JSON to those of their keys.
func takeResults(t testing.TB, table *Table, into map[string][]string) {
	t.Helper()
	for _, encoded := range table.Results() {
		r, err := ParseResult(encoded)
		text := r.Value
		if err == nil && r.Shape == Selected {
			text, err = Packed(r.Value).Unpack().AppendJSON(nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		into[r.Key] = append(into[r.Key], string(text))
	}
}

// runWithCrashes gives events to a Table as a stage does. It commits and crashes at random, also
// while windows close. A crash loses all that was not committed.
func runWithCrashes(
	t *testing.T, s Settings, events []event, random *rand.Rand,
) map[string][]string {
	d, results := make(disk), make(map[string][]string)
	table, settled := d.load(t, s), 0
	for next := 0; settled < len(events); {
		isDone := true
		if next < len(events) {
			e := events[next]
			isDone = table.Advance(e.at, 1+random.IntN(8000))
			if isDone && e.key != "" {
				in := inputOf(t, e.key, fmt.Sprintf(`{"n":%d}`, e.n))
				if err := table.Add(e.at, []Input{in}); err != nil {
					t.Fatal(err)
				}
			}
			if isDone {
				next++
			}
		}
		switch chance := random.IntN(30); {
		case chance == 0:
			table, next = d.load(t, s), settled
		case chance < 8 || !isDone:
			d.save(table)
			takeResults(t, table, results)
			settled = next
		}
	}
	return results
}

var allModes = []Settings{
	{Changes: true},
	{Changes: true, Deadband: 2},
	{Throttle: 2 * time.Second},
	{Changes: true, Deadband: 1, Throttle: 3 * time.Second},
	{Window: time.Second},
	{Window: 10 * time.Second},
	{Silence: 4 * time.Second, Forget: 20 * time.Second},
}

func TestEachResultOfTheModelComesExactlyOnceDespiteCrashes(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	for round := range testenv.Size(15, 150) {
		events := randomEvents(random, 600)
		for _, s := range allModes {
			s.MaxKeys = 100
			got, want := runWithCrashes(t, s, events, random), model(s, events)
			for _, key := range slices.Sorted(maps.Keys(want)) {
				if len(want[key]) == 0 || !slices.Equal(got[key], want[key]) {
					t.Fatalf("round %d, %+v, key %s: got\n%s\nwant\n%s", round, s, key,
						strings.Join(got[key], "\n"), strings.Join(want[key], "\n"))
				}
			}
		}
	}
}
