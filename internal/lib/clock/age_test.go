package clock

import (
	"math/rand/v2"
	"testing"
)

// machine runs a broker again and again with a clock that is often wrong.
type machine struct {
	history  *History
	trueTime int64
	wrongBy  int64
	readings []reading
}

// A reading is what the clock has shown at a true time.
type reading struct{ date, trueTime int64 }

func (m *machine) now() int64 { return m.trueTime + m.wrongBy }

// work lets some time pass, and checks the age of all dates that were read so far.
func (m *machine) work(t *testing.T, seed uint64, duration int64) {
	t.Helper()
	m.readings = append(m.readings, reading{m.now(), m.trueTime})
	m.trueTime += duration
	m.readings = append(m.readings, reading{m.now(), m.trueTime})
	for _, r := range m.readings {
		// A date that the clock has shown twice may be taken for the earlier one.
		const doubt = hour
		if age := m.history.Age(r.date, m.now()); age > m.trueTime-r.trueTime+doubt {
			t.Fatalf("seed %d: at %d, the date %d from %d ms ago is %d ms old, by %+v",
				seed, m.now(), r.date, m.trueTime-r.trueTime, age, *m.history)
		}
	}
}

// The clock is set only while the broker runs, unless it is lost while the machine is off, or is
// found again then. So the History knows all that it needs.
func TestNoJumpMakesADateOlder(t *testing.T) {
	const month = 30 * day
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := &machine{history: &History{}, trueTime: noon}
		for range 12 {
			switch {
			case m.wrongBy == 0 && r.IntN(2) == 0:
				m.wrongBy = hour - m.trueTime
			case m.now() < unset && r.IntN(2) == 0:
				m.wrongBy = 0
			}
			m.history = Begin(*m.history, m.now())
			m.work(t, seed, r.Int64N(3*second))
			for range r.IntN(3) {
				by := month*(r.Int64N(3)-1) - m.wrongBy
				if m.now() < unset {
					by = -m.wrongBy
				}
				if by != 0 {
					m.wrongBy += by
					m.history = m.history.With(by, m.now())
				}
				m.work(t, seed, r.Int64N(3*second))
			}
			m.trueTime += r.Int64N(second)
		}
	}
}
