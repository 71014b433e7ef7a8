package testenv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// logRecorder is a test that records its last log line.
type logRecorder struct {
	testing.TB
	line string
}

func (l *logRecorder) Logf(format string, args ...any) { l.line = fmt.Sprintf(format, args...) }

func TestLoggedSeedReplaysTheSameInput(t *testing.T) {
	t.Setenv(testenv.SeedVariable, "")
	log := &logRecorder{TB: t}
	first := testenv.Random(log).Perm(100)
	if other := testenv.Random(t).Perm(100); slices.Equal(first, other) {
		t.Errorf("without the variable, two generators both give %v", first)
	}

	_, seed, found := strings.Cut(log.line, "UNIO_TEST_SEED=")
	if !found {
		t.Fatalf("the log line %q does not say how to replay", log.line)
	}
	t.Setenv(testenv.SeedVariable, seed)
	if again := testenv.Random(t).Perm(100); !slices.Equal(first, again) {
		t.Errorf("the seed %s gives %v, and then %v", seed, first, again)
	}
}

func TestSeedThatIsNoNumberFailsTheTest(t *testing.T) {
	for _, value := range []string{"abc", "-1", "1.5", "18446744073709551616"} {
		t.Setenv(testenv.SeedVariable, value)
		f := &failure{TB: t}
		testenv.Seed(f)
		want := fmt.Sprintf("UNIO_TEST_SEED=%q is not a seed", value)
		if !strings.Contains(f.text, want) {
			t.Errorf("the test fails with %q, want %q", f.text, want)
		}
	}
}
