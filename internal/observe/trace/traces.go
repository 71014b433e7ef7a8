package trace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/part"
)

const (
	// mostMemory is the number of bytes that all traces may use together. With memory_limit it is a
	// quarter of that limit, if that is less.
	mostMemory = 256 << 20
	// mostTraces is the number of traces, those that have ended included.
	mostTraces = 100
	// keptFor is how long a trace is kept after its end.
	keptFor = 24 * time.Hour
)

// Options say what Traces work with.
type Options struct {
	Broker *broker.Broker
	// Why says why the Authorizer has denied something. The lock of a connection may be held, so it
	// must not wait.
	Why     func(broker.Access) *reason.Reason
	Reasons *reason.Finder
}

// Traces are the traces of a broker. They are a part of the server.
type Traces struct {
	o       Options
	running sync.WaitGroup
	closing chan struct{} // closed by Close

	memory memory

	mu   sync.Mutex
	open bool // between Start and Close
	last int  // the ID of the newest trace
	all  map[int]*recording
}

// New returns Traces. Start makes them usable.
func New(o Options) *Traces {
	s := &Traces{o: o, closing: make(chan struct{}), all: make(map[int]*recording)}
	s.memory.limit.Store(mostMemory)
	return s
}

// Prepare implements part.Part.
func (s *Traces) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		limit := int64(mostMemory)
		if cfg.MemoryLimit > 0 {
			limit = min(limit, cfg.MemoryLimit/4)
		}
		s.memory.limit.Store(limit)
	}}, nil
}

// Start implements part.Part. The broker must run.
func (s *Traces) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = true
	return nil
}

// Close implements part.Part. It ends all traces, and deletes them.
func (s *Traces) Close(context.Context) error {
	s.mu.Lock()
	s.open = false
	s.mu.Unlock()
	close(s.closing)
	s.running.Wait()
	return nil
}

// Begin begins a trace. The error is a *RequestError, ErrNoRoom, ErrClosed, or
// broker.ErrTracers if too many traces go on.
func (s *Traces) Begin(r Request) (Info, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Tenant != "" {
		if r.MaxBytes > tenantBytes {
			return Info{}, &RequestError{"max_bytes", fmt.Sprint("more than ", tenantBytes)}
		}
		r.MaxBytes = min(cmp.Or(r.MaxBytes, tenantBytes), s.memory.limit.Load()/(2*mostOfTenants))
	}
	if r.MaxBytes == 0 {
		r.MaxBytes = min(DefaultBytes, s.memory.limit.Load()/4)
	}
	if err := r.setDefaults(); err != nil {
		return Info{}, err
	}
	if !s.open {
		return Info{}, ErrClosed
	}
	if s.memory.used.Load()+pageSize > s.memory.limit.Load() || len(s.all) == mostTraces {
		return Info{}, ErrNoRoom
	}
	t := newRecording(s.nextID(r.Tenant), r, s)
	stop, err := s.o.Broker.Trace(t.tracer())
	if err != nil {
		return Info{}, err
	}
	if r.Tenant == "" {
		s.last = t.id
	}
	s.all[t.id] = t
	s.running.Go(func() { s.run(t, stop) })
	return t.info(), nil
}

// run waits until t must end and, later, be deleted.
func (s *Traces) run(t *recording, stop func()) {
	timer := time.NewTimer(time.Duration(t.request.MaxSeconds) * time.Second)
	defer timer.Stop()
	select {
	case <-timer.C:
		t.finish(EndTime)
	case <-t.ended:
	case <-s.closing:
		t.finish(EndStopped)
	}
	stop()
	close(t.stopped)
	timer.Reset(t.keptFor())
	select {
	case <-timer.C:
	case <-t.deleted:
	case <-s.closing:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.forget(t.id) // Delete may have done it
}

// List returns all traces, the newest first.
func (s *Traces) List() []Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Info, 0, len(s.all))
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(s.all))) {
		all = append(all, s.all[id].info())
	}
	slices.SortStableFunc(all, func(a, b Info) int { return b.Began.Compare(a.Began) })
	return all
}

func (s *Traces) find(id int) (*recording, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.all[id]; t != nil {
		return t, nil
	}
	return nil, ErrUnknown
}

// Get returns one trace. The error is nil or ErrUnknown, as for Stop and Delete.
func (s *Traces) Get(id int) (Info, error) {
	t, err := s.find(id)
	if err != nil {
		return Info{}, err
	}
	return t.info(), nil
}

// Stop ends a trace. Its records can still be read. If it has ended already, nothing changes.
func (s *Traces) Stop(id int) error {
	t, err := s.find(id)
	if err == nil {
		t.finish(EndStopped)
		<-t.stopped
	}
	return err
}

// Delete ends a trace, and frees its memory. Whoever reads the trace gets ErrUnknown.
func (s *Traces) Delete(id int) error {
	if err := s.Stop(id); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.forget(id)
}

// forget deletes a trace that has ended. The caller holds s.mu.
func (s *Traces) forget(id int) error {
	t := s.all[id]
	if t == nil {
		return ErrUnknown
	}
	t.clear()
	delete(s.all, id)
	return nil
}
