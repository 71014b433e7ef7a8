// Package stream runs streams: logs of the messages that match some filters, which are trimmed by
// age and size, and can be read from any position. A history is a stream that keeps only the last
// messages of each topic. See ADR 122.
//
// Each partition of a stream is a [broker.Log] on the node that owns it. There one goroutine
// indexes and trims it (partition.go, history.go, trim.go), and any goroutine answers requests
// (seek.go, scan.go). A [Reader] may be on any node. It asks the owners (owners.go) for one page at
// a time, and holds nothing but its [Cursor]. So a slow reader delays nobody, and a failover loses
// no position. The owners also compute the buckets of charts (buckets.go, summary.go, segment.go).
// A record beside each log says what it may lack (watch.go, record.go, complete.go), and where its
// dates go back (dates.go). An operator can erase the messages of a filter (erase.go).
//
// All topics and filters are as inside the broker, with their mount point. Times are milliseconds
// since 1970.
package stream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// The errors of reading.
var (
	// ErrDeleted means that the stream does not exist any more.
	ErrDeleted = errors.New("the stream was deleted")
	// ErrUnavailable means that a partition has had no owner that responds for fanout.Timeout.
	// The Reader stays valid.
	ErrUnavailable = errors.New("the stream cannot be read now")
	// ErrInvalid is wrapped by the errors about an offset or a Selection.
	ErrInvalid = errors.New("the request does not fit the stream")
)

// Options are what streams need of a server. A caller that only calls Prepare needs only Catalog.
type Options struct {
	Catalog *catalog.Catalog
	Nodes   *fanout.Nodes
	// Budgets is charged for the CPU time of the buckets of tenants. It may be nil.
	Budgets *metering.Accounts
}

// Streams is the part of a server that runs all its streams.
type Streams struct {
	Catalog  *catalog.Catalog
	Budgets  *metering.Accounts
	logs     *logset.Set
	owners   *owners
	segments *segmentCache

	// folder is that of the store. It is empty without one, and in a cluster, where a node that
	// cannot write gives up its logs. marked has the markers of the last run that no log has taken.
	folder    string
	marked    map[string]int64
	isStarted bool

	witness      *witness
	beginWitness sync.Once // A broker without streams leaves no file.

	// running has the streams that are in force by their keys. The map is replaced, never changed.
	running atomic.Pointer[map[string]*running]
}

// running is what this node knows of a stream. It outlives changes of the stream's definition.
type running struct {
	dropped event // These messages did not reach the stream.
	missed  event // These were trimmed before a reader on this node had them.
	cuts    cuts
	watches map[string]*watch // The keys are the ids of its logs. The map is never changed.

	mu      sync.Mutex
	readers map[*Reader]struct{} // It has those with a name.
}

func (s *Streams) newRunning(st *catalog.Stream) *running {
	s.beginWitness.Do(func() { s.witness.begin(s.folder) })
	r := &running{readers: make(map[*Reader]struct{}), watches: make(map[string]*watch)}
	for _, id := range st.Logs {
		name := markerName(id)
		w := &watch{witness: s.witness, misses: newMisses(s.folder, id, s.marked[name])}
		if s.Catalog.Clustered() {
			w.cluster = s.Catalog.Cluster
		}
		r.watches[id] = w
		delete(s.marked, name)
	}
	return r
}

// New returns the streams of a server.
func New(o Options) *Streams {
	s := &Streams{Catalog: o.Catalog, Budgets: o.Budgets, witness: newWitness()}
	s.logs = logset.New(o.Catalog.Host, catalog.StreamIDs, catalog.RetiredOwner)
	s.owners = newOwners(o.Nodes)
	s.segments = newSegmentCache(o.Catalog.MemoryLimit)
	s.segments.budgets = o.Budgets
	s.running.Store(new(map[string]*running))
	return s
}

// Prepare implements part.Part. The Catalog reads the definitions.
func (s *Streams) Prepare(cfg *config.Config) (part.Prepared, error) {
	if !s.isStarted {
		return part.Prepared{Use: func() {
			if cfg.Persistence && cfg.Cluster.Name == "" {
				s.folder = cfg.StorePath()
			}
		}}, nil
	}
	planned, _, err := s.Catalog.Planned(cfg)
	if err != nil {
		return part.Prepared{}, nil //nolint:nilerr // The Catalog reports it.
	}
	if err := s.checkRetiredPartitions(planned); err != nil {
		return part.Prepared{}, fmt.Errorf(
			"%w: use that or another name, or delete them first with 'unio retired delete'", err)
	}
	return part.Prepared{}, nil
}

// Start implements part.Part.
func (s *Streams) Start() error {
	if err := s.checkPartitions(); err != nil {
		return err
	}
	// Messages that are retired anyway are no reason to leave all clients without a broker.
	if err := s.checkRetiredPartitions(s.Catalog.StreamsOf("")); err != nil {
		s.Catalog.Log.Warn("A stream begins empty, and its earlier messages stay retired: " +
			err.Error() + ".")
	}
	s.marked, s.isStarted = findMarkers(s.folder), true
	s.Catalog.Watch(s.update)
	return nil
}

// checkRetiredPartitions finds a stream that would begin empty beside its retired messages,
// because it has another number of partitions.
func (s *Streams) checkRetiredPartitions(planned []*catalog.Stream) error {
	kept, err := s.Catalog.Retired.List()
	for _, m := range kept {
		owner, _ := catalog.OwnerOf(m.ID)
		isReplacement := func(st *catalog.Stream) bool {
			return st.InFile() && st.Name == owner.Name && !slices.Contains(st.Logs, m.ID) &&
				!s.logs.Has(st.Logs[0])
		}
		hasMessages := m.Kind == retired.Stream && m.Messages > 0
		if hasMessages && slices.ContainsFunc(planned, isReplacement) {
			return fmt.Errorf("flow_file: stream %s: partitions: expected %d, as its retired messages have",
				owner.Name, catalog.PartitionsOf(m.ID))
		}
	}
	return err
}

// checkPartitions refuses a stream of flow_file whose number of partitions was changed while the
// broker was stopped. Otherwise its logs would be retired.
func (s *Streams) checkPartitions() error {
	ids, err := s.logs.Stored()
	for _, id := range ids {
		owner, _ := catalog.OwnerOf(id)
		st := s.Catalog.Stream(owner.Tenant, owner.Name)
		if st != nil && st.Generation == owner.Generation && !slices.Contains(st.Logs, id) {
			return fmt.Errorf("flow_file: stream %s: partitions: %w", st.Name,
				catalog.PartitionsError(catalog.PartitionsOf(id)))
		}
	}
	return err
}

// Close implements part.Part.
func (s *Streams) Close(context.Context) error {
	s.logs.Close()
	s.owners.close()
	return nil
}

// Stopped tells the next run that this one has lost nothing at its end, unless the store has
// failed. Call it when the streams and then the store were closed without an error.
func (s *Streams) Stopped() {
	if !s.isStarted {
		return
	}
	disk, canFail := s.Catalog.Broker.Store().(interface{ Failure() error })
	if !canFail || disk.Failure() == nil {
		s.witness.stop()
	}
}

// update runs the streams that the Catalog has now.
func (s *Streams) update() {
	all := s.Catalog.Streams()
	before, next := *s.running.Load(), make(map[string]*running, len(all))
	specs := make([]logset.Spec, 0, len(all))
	for _, st := range all {
		key := st.Key()
		r := before[key]
		if r == nil {
			r = s.newRunning(st)
		}
		next[key] = r
		for number := range st.Logs {
			specs = append(specs, s.specOf(st, number, r))
		}
	}
	s.running.Store(&next)
	s.logs.Update(specs, s.Catalog.Obsolete())
}

// logVersion is what the log of a partition depends on. The Catalog replaces a stream only when its
// definition changes.
type logVersion struct {
	stream *catalog.Stream
	limits limits
}

// specOf describes the log of one partition.
func (s *Streams) specOf(st *catalog.Stream, number int, r *running) logset.Spec {
	limits := limitsOf(st, s.Catalog.MemoryLimit())
	version := logVersion{stream: st, limits: limits}
	return logset.Spec{
		Options: broker.LogOptions{
			ID: st.Logs[number], Filters: st.Filters, OfTenant: st.Tenant != "",
			Partition: number, Partitions: len(st.Logs),
			DropOnFullStore: st.Definition.StoreFull == logspec.Drop,
			MaxMessageSize:  limits.bytes / 2, // A larger one would displace all others.
		},
		Version: version, Shared: !st.InFile(), CoveredBy: s.witness.run,
		Run: func(ctx context.Context, l *broker.Log) error {
			id := st.Logs[number]
			record, err := s.recordOf(id, l)
			if err != nil {
				return err
			}
			p, err := openPartition(st, number, l, limits, s.skew(), record)
			if err != nil {
				return err
			}
			p.cuts, p.watch, p.segments = &r.cuts, r.watches[id], s.segments
			p.expiresFrom = s.witness.started.Add(clockPatience)
			if st.Definition.StoreFull == logspec.Drop {
				defer p.giveWay(s.Catalog.Broker)()
			}
			return s.serve(ctx, p, version)
		},
	}
}

// recordOf returns the record of an open log.
func (s *Streams) recordOf(id string, l *broker.Log) (*record, error) {
	stored, err := s.logs.Coverage(id)
	save := func(ctx context.Context, c coverage.Record) error {
		return s.logs.SaveCoverage(ctx, id, l, c)
	}
	return newRecord(stored, save), err
}

// serve runs an open partition, until ctx ends or its log fails.
func (s *Streams) serve(ctx context.Context, p *partition, version logVersion) error {
	if err := p.resume(ctx); err != nil {
		return err
	}
	eras, err := p.watchEras(ctx)
	if err != nil {
		return err
	}
	if err := p.watch.takeOver(ctx, p, version); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var recording sync.WaitGroup
	defer recording.Wait()
	defer stop()
	canWrite := func() bool { return s.Catalog.Broker.Stalled() == nil }
	recording.Go(func() { p.recordGaps(ctx, canWrite) })
	recording.Go(func() { p.watch.follow(ctx, p, canWrite) })
	defer p.retireTurn()
	s.owners.local.Store(p.id, p)
	defer s.owners.local.Delete(p.id)
	return p.maintain(ctx, eras)
}

// AddHooks lets the streams count the messages that they miss.
func (s *Streams) AddHooks(o *broker.Options) {
	o.Events = broker.Tee(o.Events, broker.Events{Dropped: s.dropped})
}

func (s *Streams) dropped(clientID string, _ broker.DropCause, _ string) {
	if !strings.HasPrefix(clientID, catalog.StreamIDs) {
		return
	}
	owner, _ := catalog.OwnerOf(clientID)
	if r := s.runningOf(s.Find(owner.Tenant, owner.Name)); r != nil {
		r.dropped.add(1)
		if w := r.watches[clientID]; w != nil {
			w.misses.add()
		}
	}
}

// runningOf returns nil if the stream, which may be nil, is not in force.
func (s *Streams) runningOf(st *catalog.Stream) *running {
	if st == nil {
		return nil
	}
	return (*s.running.Load())[st.Key()]
}

// skew returns how far the times in a partition may be out of order because of clocks.
func (s *Streams) skew() int64 {
	if s.Catalog.Clustered() {
		return clusterSkew
	}
	return 0
}

// Find returns a stream of a tenant or of the broker, or nil if there is none with the name.
func (s *Streams) Find(tenant, name string) *catalog.Stream {
	return s.Catalog.Stream(tenant, name)
}

// Of returns the stream of a cursor. Both may be nil.
func (s *Streams) Of(tenant string, c *Cursor) *catalog.Stream {
	if c == nil {
		return nil
	}
	return s.Catalog.StreamWithKey(tenant, c.Stream)
}

// Await waits until a stream takes each message that any node acknowledges.
func (s *Streams) Await(ctx context.Context, st *catalog.Stream) error {
	return s.logs.Await(ctx, st.Logs...)
}

// MayReturn reports whether a stream that this node does not define still has its messages: it is
// retired, or another node has it.
func (s *Streams) MayReturn(ctx context.Context, key string) bool {
	return s.logs.Exists(ctx, catalog.StreamIDs+key+"/")
}
