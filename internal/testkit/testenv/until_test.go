package testenv_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// failure is a test that records why it fails.
type failure struct {
	testing.TB
	text string
}

func (f *failure) Fatalf(format string, args ...any) { f.text = fmt.Sprintf(format, args...) }

func TestEventuallyPausesAndFailsWithLastError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, start, checks := &failure{TB: t}, time.Now(), 0
		testenv.Eventually(f, func() error {
			checks++
			return fmt.Errorf("check %d", checks)
		})
		if !strings.HasSuffix(f.text, fmt.Sprint(": check ", checks)) || checks > 2000 {
			t.Errorf("%q after %d checks", f.text, checks)
		}
		if took := time.Since(start).Truncate(time.Second); took != testenv.Patience {
			t.Errorf("it waited %v", took)
		}
	})
}

func TestUntilReturnsWhenConditionHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, start := &failure{TB: t}, time.Now()
		testenv.Until(f, "a second", func() bool { return time.Since(start) >= time.Second })
		if took := time.Since(start).Truncate(time.Second); took != time.Second || f.text != "" {
			t.Errorf("%q after %v", f.text, took)
		}
		testenv.Until(f, "a miracle", func() bool { return false })
		if !strings.Contains(f.text, "a miracle") {
			t.Errorf("it fails with %q", f.text)
		}
	})
}
