package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/internal/testkit/faultynet"
)

// couple is two processes of the real command with a bridge between them, over a network that often
// fails. Publishers use the first process, and subscribers the second one.
type couple struct {
	near, far *process
	net       *faultynet.Proxy
	random    *rand.Rand
	cuts      *time.Timer
}

func newCouple(o options, dir string) (*couple, error) {
	c := &couple{random: rand.New(rand.NewPCG(o.seed, 7))}
	for _, p := range []**process{&c.far, &c.near} {
		sub := filepath.Join(dir, fmt.Sprint(c.far != nil))
		if err := os.Mkdir(sub, 0o700); err != nil {
			return nil, err
		}
		*p = &process{o: o, dir: sub}
	}
	// its port is known now, and stays the same
	if err := c.far.boot(); err != nil {
		return nil, err
	}
	var err error
	if c.net, err = faultynet.Listen(c.far.address()); err != nil {
		return nil, errors.Join(err, c.far.kill())
	}
	c.near.lines = fmt.Sprintf("connection x\naddress 127.0.0.1:%d\nrestart_timeout 1\n"+
		"bridge_protocol_version %s\ntopic %s# out 2\n", c.net.Port(),
		[]string{"mqttv311", "mqttv50"}[c.random.IntN(2)], topicPrefix)
	return c, nil
}

func (c *couple) start(w *world) error {
	for _, p := range []*process{c.far, c.near} {
		if p.runs() {
			continue
		}
		if err := p.boot(); err != nil {
			return err
		}
	}
	w.open(c.near.address(), c.far.address())
	c.cuts = time.AfterFunc(time.Duration(c.random.Int64N(int64(time.Second))),
		func() { c.net.Cut(false) })
	return nil
}

func (c *couple) crash(w *world) error {
	c.cuts.Stop()
	var errs []error
	which := c.random.IntN(3) // the first process, the second one, or both
	if which != 1 {
		errs = append(errs, c.near.kill())
	}
	if which != 0 {
		errs = append(errs, c.far.kill())
	}
	w.shut()
	return errors.Join(errs...)
}

func (c *couple) end(w *world) error {
	c.cuts.Stop()
	w.shut()
	return errors.Join(c.near.stop(), c.far.stop())
}
