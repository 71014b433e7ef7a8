package shadow

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// patched returns a document after an update of its desired state at a time.
func patched(t *testing.T, d document, desired string, now int64) document {
	t.Helper()
	r, err := parsePayload([]byte(`{"state":{"desired":` + desired + `}}`))
	if err == nil {
		d, err = r.apply(&d, now)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestChangesOfDifferentValuesCombineAsIfOneSideHadMadeAll(t *testing.T) {
	t.Parallel()
	values := []string{"1", "2", "null", "[]", "[1]", "[{}]", "{}", `{"x":1}`, `{"x":null}`}
	random := rand.New(rand.NewPCG(1, 2))
	change := func(names ...string) string {
		name, value := names[random.IntN(len(names))], values[random.IntN(len(values))]
		return fmt.Sprintf(`{"keep":0,%q:%s}`, name, value)
	}
	for range 2000 {
		base := document{state: emptyObject}
		for range 6 {
			base = patched(t, base, change("a", "b", "c", "d"), 1)
		}
		own, source, want := base, base, base
		for now := range int64(4) {
			ownChange, sourceChange := change("a", "b"), change("c", "d")
			own = patched(t, own, ownChange, now+2)
			source = patched(t, source, sourceChange, now+2)
			want = patched(t, patched(t, want, ownChange, now+2), sourceChange, now+2)
		}
		var c combination
		got := c.combine(&base.state, &own.state, &source.state)
		if !equal(*got, want.state) || c.hasConflict {
			t.Fatalf("%s and %s give %s, with a conflict: %v", own.state.appendJSON(nil),
				source.state.appendJSON(nil), got.appendJSON(nil), c.hasConflict)
		}
	}
}

func TestAConflictKeepsTheNewerValue(t *testing.T) {
	t.Parallel()
	base := patched(t, document{state: emptyObject}, `{"a":0,"b":0}`, 1)
	for _, test := range []struct {
		own, source, want string
		sourceTime        int64
	}{
		{`{"a":1}`, `{"a":2}`, `{"a":2,"b":0}`, 6},
		{`{"a":1}`, `{"a":2}`, `{"a":1,"b":0}`, 5},
		{`{"a":1}`, `{"a":0}`, `{"a":0,"b":0}`, 6},
		{`{"a":1}`, `{"a":null}`, `{"a":1,"b":0}`, 6},
		{`null`, `{"a":2}`, `{"a":2}`, 4},
	} {
		own := patched(t, base, test.own, 5)
		source := patched(t, base, test.source, test.sourceTime)
		var c combination
		got := c.combine(&base.state, &own.state, &source.state).member(desiredName).appendJSON(nil)
		if string(got) != test.want || !c.hasConflict {
			t.Errorf("%+v: %s, with a conflict: %v", test, got, c.hasConflict)
		}
	}
}
