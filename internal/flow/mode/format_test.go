package mode

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

var goldenMessage = store.Message{
	Topic: "a", Payload: []byte("p"), Properties: []byte{1, 1}, Expires: firstTime + 9000,
	ClientID: "c", Username: "u", Listener: "l", Address: new(netip.MustParseAddr("192.0.2.1")),
	QoS: 2, Retain: true, Hops: 3, Accepted: firstTime,
}

var goldenOrigin = AppendOrigin(nil, &goldenMessage, true)

// goldenTable returns a Table with all kinds of values and records, and its two segments.
func goldenTable(t *testing.T, s Settings) (*Table, disk) {
	d := make(disk)
	table := d.load(t, s)
	for n := range int64(2) {
		packed, err := Pack(nil, value.OfObject(strings.Fields("i d 0 s b l t ["), []value.Value{
			value.OfInt(-n), value.OfFloat(0.5), value.OfDigits("1.50", false),
			value.OfText("\xff"), value.OfBase64("AA=="), value.OfLookedUp("x"),
			value.OfBool(n == 0), value.OfArray([]value.Value{value.OfNull(), {}}),
		}))
		in := Input{Key: []byte("a"), Value: packed, Origin: goldenOrigin}
		if err := errors.Join(err, table.Add(firstTime, []Input{in})); err != nil {
			t.Fatal(err)
		}
	}
	add(t, table, firstTime, "deleted", `1`)
	d.save(table)
	table.Forget("deleted")
	add(t, table, firstTime+1000, "b", `2`)
	d.save(table)
	return table, d
}

// The golden file has a line for each segment and each result: the mode, a name, and the bytes.
func TestStateAndResultsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	var now strings.Builder
	for _, s := range []Settings{
		{Changes: true, Throttle: time.Minute},
		{Window: time.Minute},
		{Silence: time.Second, Forget: time.Hour},
	} {
		s.MaxKeys = 5
		table, d := goldenTable(t, s)
		fmt.Fprintf(&now, "%s 1 %x\n%[1]s 2 %[3]x\n", s.Name(), d["1"], d["2"])
		table.Results()
		loaded := d.load(t, s)
		for _, one := range []*Table{table, loaded} {
			one.Advance(firstTime+120_000, math.MaxInt)
		}
		results := table.Results()
		if got := loaded.Results(); len(got) == 0 || !reflect.DeepEqual(got, results) {
			t.Errorf("%s: the loaded table yields %q, want %q", s.Name(), got, results)
		}
		for _, encoded := range results {
			fmt.Fprintf(&now, "%s result %s\n", s.Name(), hex.EncodeToString(encoded))
		}
	}
	name := fmt.Sprintf("state-%d.txt", Version)
	if was := string(golden.Read(t, name, []byte(now.String()))); was != now.String() {
		t.Errorf("got\n%swant\n%s", now.String(), was)
	}
}

func TestAResultHasItsMessage(t *testing.T) {
	t.Parallel()
	sent := Result{Shape: Selected, Time: firstTime, Origin: goldenOrigin}
	r, err := ParseResult(sent.Encode())
	if m, isWhole := r.Message(); err != nil || !isWhole || !reflect.DeepEqual(*m, goldenMessage) {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestLaterVersionsAndDamageAreRefused(t *testing.T) {
	t.Parallel()
	s := Settings{Window: time.Minute, MaxKeys: 5}
	_, d := goldenTable(t, s)
	later := []byte{byte(Version) + 1}
	if _, err := ParseResult(later); !errors.Is(err, format.ErrNewer) {
		t.Errorf("a later result: %v", err)
	}
	for want, data := range map[error][]byte{format.ErrNewer: later, errDamaged: d["1"][:40]} {
		if _, _, _, err := Load(s, disk{"1": data}.stored("test")); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
