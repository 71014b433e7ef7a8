package testenv

import (
	"testing"
	"time"
)

// Until asks again and again until a condition is true. It is for what happens soon, but sends no
// signal that a test could wait for. After 30 seconds the test fails, with what as its message.
func Until(t testing.TB, what string, so func() bool) {
	t.Helper()
	again, late := time.NewTicker(10*time.Millisecond), time.After(30*time.Second)
	defer again.Stop()
	for !so() {
		select {
		case <-again.C:
		case <-late:
			t.Fatalf("%s: not within 30 seconds", what)
		}
	}
}
