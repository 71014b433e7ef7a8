package advise

import (
	"errors"
	"time"
)

// noise is how much two waits may differ because of the network and of timers.
const noise = 50 * time.Millisecond

// round has the waits from the end of an unanswered connection to the next connection.
type round [5]time.Duration

// backsOff has two rounds. Each begins with a connection that lasts long enough to reset the
// backoff. Then five attempts get no CONNACK. The timeout applies to each attempt.
func backsOff(t *trial) (outcome, error) {
	var rounds [2]round
	err := t.connect()
	for r := range rounds {
		for {
			if err == nil {
				_, err = t.watch(t.hold, "the time of --hold had passed", never)
			}
			if !errors.Is(err, errLost) {
				break
			}
			t.note = "; the device must stay connected for --hold"
			err = t.connect()
		}
		if err == nil {
			rounds[r], err = measure(t)
		}
		if err != nil {
			return outcome{}, err
		}
	}
	return judge(rounds), nil
}

// measure runs a round, and accepts the sixth attempt. It never returns errLost.
func measure(t *trial) (waits round, err error) {
	attempt := func() error {
		t.deadline = time.Now().Add(t.timeout)
		return t.greet()
	}
	err = attempt()
	for i := range waits {
		if err == nil {
			t.withhold = always
			err = t.await("a hang-up, because CONNACK does not come", never)
		}
		if !errors.Is(err, errLost) {
			return waits, err
		}
		ended := time.Now()
		err = attempt()
		waits[i] = t.arrived.Sub(ended).Round(time.Millisecond)
	}
	t.withhold = nil
	if err == nil {
		t.connack(false)
	} else if errors.Is(err, errLost) { // the attempt counts, and the next read finds its end
		err = nil
	}
	return waits, err
}

// judge compares sums, because with full jitter a single wait may be shorter than the one before.
func judge(rounds [2]round) outcome {
	a, b := rounds[0], rounds[1]
	if early, late := a[0]+a[1]+b[0]+b[1], a[3]+a[4]+b[3]+b[4]; late < 2*early+noise {
		return fail("the waits do not grow: %v, then %v", a, b)
	}
	for i := range a {
		if (a[i] - b[i]).Abs() > max(noise, a[i]/50) {
			return pass("the waits grow, with jitter: %v, then %v", a, b)
		}
	}
	return warn("the waits grow, but have no jitter: %v, then %v", a, b)
}
