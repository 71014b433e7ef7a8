package testenv

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// SeedVariable is the environment variable that replays tests: its value is every test's seed.
const SeedVariable = "UNIO_TEST_SEED"

// Seed returns the value of [SeedVariable], or a new seed if the variable is not set. It logs how
// to get the same seed again.
//
// A test calls Seed or Random once, because the variable holds only one seed. If it needs several
// generators, it derives them from that seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := NewSeed()
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Logf("to replay this test, set %s=%d", SeedVariable, seed)
	return seed
}

// Random returns a generator that is seeded by [Seed]. It is not safe for concurrent use.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// NewSeed is [Seed] without a test, for programs. The caller shows the seed to the user.
func NewSeed() (uint64, error) {
	text := os.Getenv(SeedVariable)
	if text == "" {
		return rand.Uint64(), nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s=%q is not a seed: want the number from the log of a test, "+
			"an unsigned decimal integer of at most 64 bits", SeedVariable, text)
	}
	return seed, nil
}
