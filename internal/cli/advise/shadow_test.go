package advise

import (
	"reflect"
	"strings"
	"testing"
)

func TestShadowMergesUpdatesAndRejectsBadOnes(t *testing.T) {
	t.Parallel()
	tr := trial{session: session{shadows: map[string]*shadow{}}}
	nested := func(n int) string {
		return `{"state":{"reported":` + strings.Repeat(`{"a":`, n) + "1" + strings.Repeat("}", n+2)
	}
	for _, c := range []struct {
		request string
		code    int
	}{
		{`{"state":{"desired":{"a":{"b":1,"c":[2]},"d":3}}}`, 0},
		{`{"state":{"desired":{"d":null},"reported":{"a":{"b":1}}},"version":1}`, 0},
		{`{"state":{"reported":null},"version":1}`, 409},
		{`{"state":{"delta":{}}}`, 400},
		{`{"state":{"desired":1}}`, 400},
		{nested(9), 400},
		{`{"state":{"reported":{"a":"` + strings.Repeat("x", maxState) + `"}}}`, 413},
	} {
		if code, _ := tr.updateShadow("s", object(c.request), ""); code != c.code {
			t.Errorf("%.80s: %d, want %d", c.request, code, c.code)
		}
	}
	if s := tr.shadows["s"]; s.version != 2 ||
		!reflect.DeepEqual(s.delta(), object(`{"a":{"c":[2]}}`)) {
		t.Errorf("%+v", s)
	}
	for i := 1; i <= maxShadows; i++ {
		code, _ := tr.updateShadow(strings.Repeat("t", i), object(nested(8)), "")
		if (code != 0) != (i == maxShadows) {
			t.Errorf("shadow %d: %d", i+1, code)
		}
	}
}
