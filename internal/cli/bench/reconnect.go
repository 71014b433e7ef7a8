package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// retryPause is how long a client waits after a failed attempt, as MQTT.js and libmosquitto do by
// default.
const retryPause = time.Second

// Attempts counts the attempts that failed in the scenario reconnect.
type Attempts struct {
	TimedOutOnce  int `json:"timed_out_once"`  // clients with exactly one timeout
	TimedOutTwice int `json:"timed_out_twice"` // clients with two timeouts or more
	// Refused counts the other failed attempts: the broker closed the connection, was not
	// listening, or answered that it is busy.
	Refused int `json:"refused"`
}

// storm is a run of the scenario reconnect.
type storm struct {
	*runner
	began int64 // when all clients began to connect, in nanoseconds since the run began

	attemptsMu sync.Mutex // guards the fields below
	attempts   Attempts
	lastError  error // of the latest failed attempt
}

// reconnect runs the scenario reconnect. All clients connect at the same time to the sessions that
// an earlier run of the scenario idle has left, and each of them tries until it is served.
func (r *runner) reconnect() error {
	s := &storm{runner: r}
	var failed error
	err := r.phase(phaseReconnect, func() (measured, error) {
		// After an error, the report still contains the results so far.
		failed = s.connectAll()
		return measured{count: int(r.operations.Load()), unit: perConnection}, nil
	})
	if err != nil {
		return err
	}
	r.describe()
	r.report.last().Attempts = &s.attempts
	if errors.Is(failed, errStandstill) && s.lastError != nil {
		return fmt.Errorf("%w with %d of %d clients served; the last attempt: %w",
			failed, r.operations.Load(), r.o.Connections, s.lastError)
	}
	return failed
}

// connectAll returns when all clients are served, or the run has failed or ended.
func (s *storm) connectAll() error {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	s.expect(s.o.Connections)
	s.began = s.now()
	var clients sync.WaitGroup
	for i := range s.o.Connections {
		clients.Go(func() { s.comeBack(ctx, i) })
	}
	var err error
	select {
	case <-s.done:
	case <-s.failed:
		err = s.failure
	case <-ctx.Done():
		err = ctx.Err()
	}
	cancel()
	clients.Wait()
	return err
}

// comeBack connects client i, with as many attempts as it needs.
func (s *storm) comeBack(ctx context.Context, i int) {
	who := s.numberedClient(i)
	who.stored = true
	for timeouts := 0; ctx.Err() == nil; {
		deadline := time.Now().Add(s.o.Timeout)
		c, err := s.attempt(ctx, who, deadline)
		switch {
		case err == nil:
			s.served(c, who)
			return
		case ctx.Err() != nil:
			return
		case isPermanent(err):
			s.fail(err)
			return
		case time.Now().Before(deadline):
			s.countFailure(err, 0)
		default:
			timeouts++
			s.countFailure(err, timeouts)
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

// attempt connects once. It gives up at the deadline, or when ctx ends.
func (s *storm) attempt(ctx context.Context, who client, deadline time.Time) (*conn, error) {
	nc, err := s.dialer.dial(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	c := &conn{Conn: nc, version: s.o.Version, buf: make([]byte, who.buffer)}
	if err := c.handshake(&s.o, who, deadline); err != nil {
		nc.Close()
		return nil, fmt.Errorf("connect as %s: %w", who.id, err)
	}
	return c, nil
}

// served counts a client that has received its CONNACK. Its connection stays open.
func (s *storm) served(c *conn, who client) {
	s.keep(c)
	if !c.sessionPresent {
		s.fail(fmt.Errorf("the broker has no session for %s: it lost the session, or no run of "+
			"idle with --stored and the same --run and --connections created it", who.id))
		return
	}
	s.delivered.add(time.Duration(s.now()-s.began), 1)
	s.operations.Add(1)
	s.complete(1)
}

// countFailure counts a failed attempt. If the attempt timed out, nthTimeout says how many of this
// client's attempts have done so. Otherwise it is 0.
func (s *storm) countFailure(err error, nthTimeout int) {
	s.attemptsMu.Lock()
	defer s.attemptsMu.Unlock()
	s.lastError = err
	switch nthTimeout {
	case 0:
		s.attempts.Refused++
	case 1:
		s.attempts.TimedOutOnce++
	case 2:
		s.attempts.TimedOutOnce--
		s.attempts.TimedOutTwice++
	}
}

// isPermanent reports whether another attempt would fail in the same way.
func isPermanent(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	return errors.Is(err, mqtt.BadUserNameOrPassword) || errors.Is(err, mqtt.NotAuthorized)
}
