package lazyregexp

import (
	"sync"
	"testing"
)

func TestFirstUseCompilesThePattern(t *testing.T) {
	t.Parallel()
	r := &Regexp{pattern: `^a(\d+)$`} // as New returns it outside tests
	var users sync.WaitGroup
	for range 4 {
		users.Go(func() {
			if got := r.ReplaceAllString("a12", "$1"); got != "12" {
				t.Errorf("got %q, want 12", got)
			}
		})
	}
	users.Wait()
}

func TestInvalidPatternPanicsAtOnceInATest(t *testing.T) {
	t.Parallel()
	defer func() {
		if recover() == nil {
			t.Error("New accepts an invalid pattern")
		}
	}()
	New(`(`)
}
