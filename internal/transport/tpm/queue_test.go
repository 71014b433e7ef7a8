package tpm

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func works() ([]byte, error) { return []byte("signature"), nil }

// pass lets virtual time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestAHangingTPMBoundsItsCallersAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, resume, results := newQueue(), make(chan struct{}), make(chan error, maxWaiting)
		operations := 0
		hangs := func() ([]byte, error) {
			operations++
			<-resume
			return works()
		}
		for range maxWaiting {
			go func() {
				_, err := q.run(hangs)
				results <- err
			}()
		}
		synctest.Wait()
		if _, err := q.run(hangs); !errors.Is(err, errTooMany) {
			t.Errorf("one more caller gets %v", err)
		}
		pass(maxWait)
		for range maxWaiting {
			if err := <-results; !errors.Is(err, errNoAnswer) {
				t.Errorf("a caller gets %v", err)
			}
		}
		if err := q.check(hangs); !errors.Is(err, errNoAnswer) || operations != 1 {
			t.Errorf("the check says %v after %d operations", err, operations)
		}
		close(resume)
		synctest.Wait()
		if err := q.check(works); !errors.Is(err, errSlow) {
			t.Errorf("after a late answer, the check says %v", err)
		}
		if _, err := q.run(works); err != nil {
			t.Error(err)
		}
		pass(overloadMemory)
		if err := q.check(works); err != nil {
			t.Errorf("in the end, the check says %v", err)
		}
	})
}

func TestChecksNoticeAFailureAndItsEndWithoutHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		for _, step := range []struct {
			after   time.Duration
			probe   operation
			isWrong bool
		}{
			{0, func() ([]byte, error) { return nil, errors.New("absent") }, true},
			{recheckAfterFailure / 2, works, true},
			{recheckAfterFailure / 2, works, false},
			{recheckAfterSuccess, func() ([]byte, error) { panic("nonsense") }, true},
		} {
			pass(step.after)
			_ = q.check(step.probe) // It returns the result before this probe.
			synctest.Wait()
			if err := q.check(step.probe); (err != nil) != step.isWrong {
				t.Errorf("after %v, the check says %v", step.after, err)
			}
		}
	})
}

func TestTheEnvironmentNamesTheTPM(t *testing.T) {
	t.Setenv("TPM2TSSENGINE_TCTI", "")
	for value, want := range map[string]device{
		"":                   {path: defaultDevice},
		"device":             {path: defaultDevice},
		"device:/dev/tpmrm1": {path: "/dev/tpmrm1"},
		"swtpm:path=/run/s":  {path: "/run/s", isSocket: true},
		"swtpm:port=2321":    {},
		"tabrmd":             {},
	} {
		t.Setenv("TPM2OPENSSL_TCTI", value)
		if got, err := deviceFromEnvironment(); got != want || (err != nil) != (want == device{}) {
			t.Errorf("%q: got %+v, %v", value, got, err)
		}
	}
}
