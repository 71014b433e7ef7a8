package metrics

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/metrics/history"
	"github.com/uniomq/unio/internal/part"
)

// Part is the part of a server that publishes its numbers: as $SYS, to Prometheus, and as a list.
type Part struct {
	Log     *slog.Logger
	Broker  *broker.Broker
	Version func() string // called by Start; may be nil
	Sources

	interval time.Duration // used by Start
	folder   string        // of the store; empty: nothing is kept; used by Start
	history  *history.History
	recorder *recorder     // nil before Start
	tree     *SysTree      // nil before Start
	cluster  *nodes        // nil without Routes
	stop     chan struct{} // closed by Close
	end      context.CancelFunc
	running  sync.WaitGroup
}

// Prepare implements part.Part.
func (s *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		if s.tree != nil {
			s.tree.SetInterval(cfg.SysInterval)
			return
		}
		s.interval = cfg.SysInterval
		if cfg.Persistence {
			s.folder = cfg.StorePath()
		}
	}}, nil
}

// Start implements part.Part.
func (s *Part) Start() error {
	o := Options{Broker: s.Broker, Interval: s.interval, Log: s.Log}
	if s.Version != nil {
		o.Version = s.Version()
	}
	s.tree = New(o)
	s.history = newHistory(s.Features...)
	s.stop = make(chan struct{})
	var ctx context.Context
	ctx, s.end = context.WithCancel(context.Background())
	s.tree.source.Sources = s.Sources
	if s.cluster != nil && s.clustered() {
		due := make(chan struct{}, 1)
		s.tree.refreshed = due
		s.running.Go(func() { s.sums(ctx, due) })
	}
	s.tree.source.queues = &queues{broker: s.Broker, stop: s.stop}
	s.running.Go(s.tree.source.queues.run)
	r := &recorder{
		history: s.history, sample: s.sample, log: s.tree.log, reader: newReader(s.Features...),
	}
	if s.folder != "" {
		r.open(s.folder, time.Now())
	}
	s.recorder = r
	s.running.Go(func() { r.run(s.stop) })
	s.tree.Start()
	return nil
}

// clustered reports whether this machine is one of a cluster.
func (s *Part) clustered() bool {
	if s.Cluster == nil {
		return false
	}
	machines, _, _ := s.Cluster()
	return machines > 0
}

// Close implements part.Part.
func (s *Part) Close(context.Context) error {
	if s.tree != nil {
		close(s.stop)
		s.end()
		s.running.Wait()
		s.tree.Close()
	}
	return nil
}

// RecordLateDrops adds the messages that were dropped since Close to the history. It must be called
// after Close, once the broker has stopped.
func (s *Part) RecordLateDrops() {
	if s.recorder != nil {
		s.recorder.recordLateDrops(s.Broker.Stats(), time.Now())
	}
}

// History returns the numbers of the last weeks, see Tracks. It must be called after Start.
func (s *Part) History() *history.History { return s.history }

// Values returns the values of the tree. It must be called after Start.
func (s *Part) Values() map[string]int64 { return s.tree.Values() }
