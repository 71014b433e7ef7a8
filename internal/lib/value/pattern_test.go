package value_test

import (
	"testing"

	"github.com/uniomq/unio/internal/lib/value"
)

func TestABoundOnTheLengthMakesNoPatternExpensive(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]struct{ least, most int }{
		`^.{1,1000}$`:                 {1, 8},
		`^([a-zA-Z0-9_-]{1,255})$`:    {1, 8},
		`^[a-z]{1,64}@[a-z.]{1,255}$`: {64, 140},
		`.{1,1000}$`:                  {1000, 3000},
		`^.*a.{1000}$`:                {1000, 3000},
		`^.{0,500}.{500}$`:            {500, 4000},
		`^(?:a|aa){1,500}$`:           {500, 4000},
		`(?m)^(?s:.){1,1000}b`:        {1000, 3000},
	} {
		if n := value.PatternWidth(pattern); n < want.least || n > want.most {
			t.Errorf("%s has the width %d, want %v", pattern, n, want)
		}
	}
}
