package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// jumping is a process whose clock is set while it runs, and while it is down. Each jump is much
// longer than sessions and messages last.
type jumping struct {
	*process
	lives int
}

func newJumping(o options, dir string) *jumping {
	j := &jumping{process: &process{o: o, dir: dir}}
	j.env = []string{clock.Variable + "=" + j.file()}
	return j
}

func (j *jumping) file() string { return filepath.Join(j.dir, "clock") }

// offsets returns how wrong the clock is at the start of this life, and at its end.
func (j *jumping) offsets() (first, last time.Duration) {
	const month = 30 * 24 * time.Hour
	in1970 := time.Until(time.Unix(3600, 0))
	all := [...][2]time.Duration{
		{0, month}, {month, 0}, {0, -month}, {-month, 0}, {in1970, 0}, {in1970, in1970},
	}
	life := all[j.lives%len(all)]
	return life[0], life[1]
}

// set makes the clock wrong by d. The broker never reads half of the file.
func (j *jumping) set(d time.Duration) error {
	next := j.file() + ".next"
	return errors.Join(os.WriteFile(next, []byte(d.String()), 0o600), os.Rename(next, j.file()))
}

func (j *jumping) start(w *world) error {
	first, _ := j.offsets()
	if err := j.set(first); err != nil {
		return err
	}
	return j.process.start(w)
}

func (j *jumping) crash(w *world) error {
	first, last := j.offsets()
	j.lives++
	if first == last {
		return j.process.crash(w)
	}
	err := j.set(last)
	if err == nil {
		_, err = j.life.Find("The clock was set")
	}
	if err != nil {
		return errors.Join(fmt.Errorf("a jump of the clock: %w", err), j.process.crash(w))
	}
	// A broker that ends before it has stored the jump cannot tell it from time that has passed.
	if !w.servesAnew() {
		w.r.fault("no message is acknowledged after a jump of the clock")
	}
	return j.process.crash(w)
}

// servesAnew makes all clients connect again, and waits for the acknowledgement of a message that
// was not sent yet. It returns false if that takes too long.
func (w *world) servesAnew() bool {
	p := w.publishers[0]
	old := p.served.Load() + window
	w.cut.Store(true)
	w.mu.Lock()
	for nc := range w.conns {
		_ = nc.Close()
	}
	clear(w.conns)
	w.mu.Unlock()
	return await(func() bool { return p.served.Load() > old })
}
