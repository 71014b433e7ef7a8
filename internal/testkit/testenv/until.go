package testenv

import (
	"errors"
	"testing"
	"time"
)

// The pause between two checks starts short, because most waits are, and doubles up to a limit.
const (
	firstPause   = time.Millisecond
	longestPause = 32 * time.Millisecond
)

// Eventually calls check until it returns nil. It is for what happens soon, but sends no signal
// that a test could wait for. After [Patience] the test fails with the last error. In a bubble of
// testing/synctest, the pauses and the deadline are virtual time.
func Eventually(t testing.TB, check func() error) {
	t.Helper()
	if err := Poll(Patience, check); err != nil {
		t.Fatalf("after %v: %v", Patience, err)
	}
}

// Until is like [Eventually] for a condition that has no error to give. what names the condition.
func Until(t testing.TB, what string, so func() bool) {
	t.Helper()
	Eventually(t, func() error {
		if so() {
			return nil
		}
		return errors.New("still waiting: " + what)
	})
}

// Poll is like [Eventually] for code that cannot fail a test, such as a goroutine or a program. It
// returns the last error if check has not succeeded within the timeout.
func Poll(timeout time.Duration, check func() error) error {
	deadline := time.Now().Add(timeout)
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		// The clock is read first, so that a slow check gets another try.
		late := !time.Now().Before(deadline)
		if err := check(); err == nil || late {
			return err
		}
		time.Sleep(pause)
	}
}

// Receive returns the next value of a channel. After [Patience] the test fails.
func Receive[T any](t testing.TB, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(Patience):
		t.Fatalf("after %v: no %T has come", Patience, value)
	}
	return value
}
