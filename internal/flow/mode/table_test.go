package mode

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func add(t testing.TB, table *Table, at int64, key, result string) {
	t.Helper()
	if err := table.Add(at, []Input{inputOf(t, key, result)}); err != nil {
		t.Fatal(err)
	}
}

func resultsUntil(t *testing.T, table *Table, at int64) map[string][]string {
	t.Helper()
	all := make(map[string][]string)
	table.Advance(at, math.MaxInt)
	takeResults(t, table, all)
	return all
}

func TestWhatCountsAsAChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		x, y     string
		deadband float64
		want     bool
	}{
		{`1`, `1.0`, 0, false},
		{`9007199254740993`, `9007199254740992`, 0, true},
		{`123456789012345678901`, `123456789012345678902`, 0, true},
		{`0.1`, `0.4`, 0.3, false},
		{`0.1`, `0.41`, 0.3, true},
		{`1e999`, `1`, 5, true},
		{`1`, `"1"`, 5, false},
		{`1`, `"1"`, 0, true},
		{`"001"`, `"002"`, 5, true},
		{`1`, `null`, 5, true},
		{`{"a":[1,{"b":2}]}`, `{"a":[1.2,{"b":2.2}]}`, 0.5, false},
		{`{"a":1,"b":2}`, `{"b":2,"a":1}`, 0, false},
		{`{"a":1,"b":2}`, `{"b":2}`, 0, true},
		{`{"a":1}`, `{"a":1,"b":null}`, 0, true},
		{`[1]`, `[1,1]`, 0, true},
	} {
		x, y := inputOf(t, "", c.x).Value, inputOf(t, "", c.y).Value
		within := tolerance{deadband: c.deadband}
		if differ(x, y, within) != c.want || differ(y, x, within) != c.want {
			t.Errorf("%s and %s with %v: want %v", c.x, c.y, c.deadband, c.want)
		}
	}
}

func TestPackedValuesComeBackAsTheyWere(t *testing.T) {
	t.Parallel()
	text := `{"a":[1,-2.50,true,false,null,{}],"long":{"b":"` + strings.Repeat("é", 200) + `"}}`
	got, err := inputOf(t, "", text).Value.Unpack().AppendJSON(nil)
	if err != nil || string(got) != text {
		t.Errorf("got %s, %v", got, err)
	}
	huge := value.OfText("x")
	for range 40 {
		huge = value.OfArray([]value.Value{huge, huge})
	}
	if _, err := Pack(nil, huge); !errors.Is(err, ErrStateSize) {
		t.Errorf("a value with 2^40 items: %v", err)
	}
}

func TestAMessageThatExceedsALimitChangesNothing(t *testing.T) {
	t.Parallel()
	table := New(Settings{Window: time.Second, MaxKeys: 3})
	table.MaxBytes = 3000
	good := inputOf(t, "a", `1`)
	text := func(n int) string { return `"` + strings.Repeat("x", n) + `"` }
	for want, inputs := range map[error][]Input{
		ErrTooManyKeys:  {good, inputOf(t, "b", `1`), inputOf(t, "c", `1`), inputOf(t, "d", `1`)},
		ErrKeySize:      {good, inputOf(t, strings.Repeat("k", MaxKeyBytes+1), `1`)},
		ErrStateSize:    {good, inputOf(t, "b", text(2100))},
		ErrTooManyBytes: {good, inputOf(t, "b", text(1500))},
	} {
		if err := table.Add(firstTime, inputs); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if keys, _ := table.Count(); keys != 0 || table.HasUnsaved() {
		t.Errorf("the table has %d keys", keys)
	}
}

func TestDowntimeIsNotSilence(t *testing.T) {
	t.Parallel()
	s, d := Settings{Silence: time.Minute, Forget: time.Hour, MaxKeys: 5}, make(disk)
	table := d.load(t, s)
	add(t, table, firstTime, "a", `1`)
	d.save(table)
	const start = firstTime + 600_000
	table = d.load(t, s)
	table.Resume(start)
	table.Expect("never")
	if got := resultsUntil(t, table, start+59_999); len(got) != 0 {
		t.Errorf("within the first period: %v", got)
	}
	if got := resultsUntil(t, table, start+60_000); len(got) != 2 {
		t.Errorf("at its end: %v", got)
	}
}

func TestAClockThatIsSetBackHoldsNothingUp(t *testing.T) {
	t.Parallel()
	const wrongTime = firstTime + 365*24*3_600_000
	for _, s := range allModes[2:] {
		s.MaxKeys = 5
		table := New(s)
		add(t, table, wrongTime, "a", `1`)
		add(t, table, wrongTime, "a", `5`)
		if !table.IsAhead(firstTime) {
			t.Fatal("the table has not noticed it")
		}
		got := resultsUntil(t, table, table.Horizon())["a"]
		table.Rewind(firstTime)
		add(t, table, firstTime, "b", `1`)
		later := resultsUntil(t, table, firstTime+s.Delay().Milliseconds())
		want := 1
		if s.Throttle > 0 {
			want = 2
		}
		if len(got)+len(later["a"]) != want || len(later["b"]) != 1 {
			t.Errorf("%+v: got %v, and then %v", s, got, later)
		}
	}
}

func TestKeysComeInPages(t *testing.T) {
	t.Parallel()
	table := New(Settings{Changes: true, MaxKeys: 100})
	var want, got []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("k%03d", i))
		add(t, table, firstTime, want[i], `1`)
	}
	for after := ""; len(got) < len(want); after = got[len(got)-1] {
		for _, k := range table.Keys(7, func(k Key) bool { return k.Name > after }) {
			got = append(got, k.Name)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestTheStoreHoldsLittleMoreThanTheLiveKeys(t *testing.T) {
	t.Parallel()
	s, d, random := Settings{Changes: true, MaxKeys: 1000}, make(disk), testenv.Random(t)
	table := d.load(t, s)
	filler := strings.Repeat("x", 1000)
	for i := range 20_000 {
		key := fmt.Sprint(random.IntN(1 + random.IntN(s.MaxKeys)))
		add(t, table, firstTime, key, fmt.Sprintf(`"%d%s"`, i, filler))
		if random.IntN(10) == 0 {
			table.Forget(key)
		}
		if random.IntN(5) == 0 {
			table.Results()
			d.save(table)
		}
	}
	d.save(table)
	stored := int64(0)
	for _, data := range d {
		stored += int64(len(data))
	}
	if stored > 3*table.bytes {
		t.Errorf("the store has %d bytes for %d", stored, table.bytes)
	}
	loaded := d.load(t, s)
	if loaded.bytes != table.bytes || len(loaded.entries) != len(table.entries) {
		t.Errorf("loaded %d bytes, want %d", loaded.bytes, table.bytes)
	}
	other, discarded, isNew, err := Load(s, d.stored("other"))
	if err != nil || !isNew || discarded != len(table.entries) {
		t.Fatalf("another fingerprint has discarded %d keys: %v", discarded, err)
	}
	d.save(other)
	if len(d) != 1 {
		t.Errorf("%d segments are left", len(d))
	}
}

func heapBytes() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// BenchmarkTable measures a message with its share of Save, and the memory of a key beside its name
// and its values.
func BenchmarkTable(b *testing.B) {
	for _, s := range []Settings{{Changes: true}, {Window: time.Hour}, {Silence: time.Hour}} {
		for _, keys := range []int{1000, 100_000} {
			s.MaxKeys = keys
			b.Run(fmt.Sprint(s.Name(), "/", keys), func(b *testing.B) { benchmarkTable(b, s) })
		}
	}
}

func benchmarkTable(b *testing.B, s Settings) {
	names := make([][]byte, s.MaxKeys)
	for i := range names {
		names[i] = fmt.Appendf(nil, "rooms/%010d", i)
	}
	values := []Input{inputOf(b, "", `{"temp":21.5}`), inputOf(b, "", `{"temp":22.5}`)}
	before, random := heapBytes(), testenv.Random(b)
	table := make(disk).load(b, s)
	send := func(i, key int) {
		in := values[random.IntN(2)]
		in.Key = names[key]
		if err := table.Add(firstTime, []Input{in}); err != nil {
			b.Fatal(err)
		}
		if i%256 == 0 {
			table.Results()
			table.Save()
		}
	}
	for i := range 4 * len(names) {
		send(i, i%len(names))
	}
	for i := 0; b.Loop(); i++ {
		send(i, random.IntN(len(names)))
	}
	table.Results()
	table.Save()
	own := table.bytes - int64(entryOverhead*len(names))
	b.ReportMetric(float64(heapBytes()-before-own)/float64(len(names)), "bytes/key")
	runtime.KeepAlive(table)
	runtime.KeepAlive(names)
}

func TestTheTimeOfARepeatedValueIsSavedOnceAMinute(t *testing.T) {
	t.Parallel()
	const second, minutes = 1000, 10
	d, settings := make(disk), Settings{Changes: true, MaxKeys: 1}
	table, saves := d.load(t, settings), 0
	for at := hour; at < hour+minutes*60*second; at += second {
		add(t, table, at, "a", "1")
		if table.HasUnsaved() {
			d.save(table)
			saves++
		}
		stored := d.load(t, settings).Keys(1, func(Key) bool { return true })
		if behind := at - stored[0].LastSeen; behind >= 60*second {
			t.Fatalf("the stored time is %d ms behind", behind)
		}
	}
	if saves != minutes {
		t.Errorf("the table was saved %d times in %d minutes", saves, minutes)
	}
}
