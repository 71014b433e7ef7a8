// Package catalog has the definitions of streams and queues: those of flow_file, and those that
// operators make through the API. The latter are in a document that a cluster shares. The packages
// that run streams and queues watch the Catalog.
package catalog

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// Document is the name of the document in a cluster, and its key in format.ConsoleTable.
const Document = "streams"

// Tenants is what a Catalog needs of package tenant.
type Tenants interface {
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), _ error)
	Active(*broker.Tenant) bool
}

// Options are what a Catalog needs of a server. A caller that only calls Prepare needs only
// ParseFile.
type Options struct {
	logset.Host
	Shared  files.Shared // It has the document in a cluster.
	Tenants Tenants
	// Limits returns how many streams and queues a tenant may have, and the sum of their max_bytes.
	// If it is nil, tenants may have none.
	Limits func(*broker.Tenant) (streams int, bytes int64)
	// Alone calls a function while no reload runs.
	Alone func(func() error) error
	// ParseFile returns the streams and queues of a flow_file, or a mistake.Errors.
	ParseFile func(name string, text []byte) (logspec.Logs, error)
}

// Catalog is the part of a server that has the definitions. It must start before its watchers.
type Catalog struct {
	Options
	document *state.Document
	current  atomic.Pointer[inForce]
	codec    codec
	adopter  *adopter
	edits    fairpool.Slots // Tenants take turns to change the document.

	mu       sync.Mutex // It is held while the definitions change, and guards watchers.
	watchers []func()
}

// inForce has the definitions. It is replaced, and never changed.
type inForce struct {
	file        logspec.Logs
	managed     *managed
	started     bool
	persistence bool
	memoryLimit int64
	volume      int64 // This is the size of the store's file system, or 0 if it is not known.

	streams  []*Stream
	queues   []*Queue
	shadowed []string // These names of the API are in flow_file, too.
}

// New returns an empty Catalog.
func New(o Options) *Catalog {
	c := &Catalog{Options: o, adopter: newAdopter(o.Broker)}
	local := state.Value{Store: o.Broker.Store, Table: format.ConsoleTable, Key: Document}
	c.document = state.New(o.Shared, state.Named(Document), local, c.use)
	c.current.Store(&inForce{managed: new(managed)})
	c.edits.SetLimits(1, 0)
	return c
}

// Prepare implements part.Part.
func (c *Catalog) Prepare(cfg *config.Config) (p part.Prepared, _ error) {
	at, now := cfg.Origin("flow_file", -1), c.current.Load()
	persistence := cfg.Persistence
	if now.started {
		persistence = now.persistence
	}
	file, err := c.readFile(cfg.FlowFile)
	if err == nil {
		err = now.checkFile(file, persistence)
	}
	if err != nil {
		return p, config.Errors{}.Add(err, at.File, at.Line, "flow_file")
	}
	volume := int64(0)
	if persistence {
		volume = files.VolumeSize(cfg.StorePath())
	}
	p.Use = func() {
		c.change(func(next *inForce) {
			next.file, next.persistence, next.volume = file, persistence, volume
			next.memoryLimit = cfg.MemoryLimit
		})
	}
	return p, nil
}

func (c *Catalog) readFile(name string) (logspec.Logs, error) {
	if name == "" {
		return logspec.Logs{}, nil
	}
	text, err := files.Read(name, files.MaxText)
	if err != nil {
		return logspec.Logs{}, err
	}
	return c.ParseFile(name, text)
}

// checkFile returns why the streams and queues of a flow_file cannot come into force.
func (now *inForce) checkFile(file logspec.Logs, persistence bool) error {
	if !persistence && len(file.Streams)+len(file.Queues) > 0 {
		return ErrNoPersistence
	}
	for name, d := range file.Streams {
		if before, known := now.file.Streams[name]; known && before.Partitions != d.Partitions {
			return fmt.Errorf("stream %s: partitions: %w", name, PartitionsError(before.Partitions))
		}
		if _, isMade := now.managed.Streams[name]; isMade && !slices.Contains(now.shadowed, name) {
			return fmt.Errorf("the console has a stream %s already: delete it there, or use "+
				"another name", name)
		}
	}
	for name := range file.Queues {
		if _, isMade := now.managed.Queues[name]; isMade && !slices.Contains(now.shadowed, name) {
			return fmt.Errorf("the console has a queue %s already: delete it there, or use "+
				"another name", name)
		}
	}
	return nil
}

// Start implements part.Part.
func (c *Catalog) Start() error {
	text, err := c.document.Read()
	if err != nil {
		return fmt.Errorf("the streams and queues that operators created: %w", err)
	}
	m, err := managedJSON.Decode(text)
	if err != nil {
		return fmt.Errorf("the streams and queues that operators created: %w", err)
	}
	c.change(func(next *inForce) { next.managed, next.started = m, true })
	c.adopter.start()
	if len(text) > 0 {
		if err := c.document.Share(); err != nil { // The broker may have been alone before.
			c.Log.Warn("Other nodes do not have the streams from the console: " + err.Error() + ".")
		}
	}
	return nil
}

// Close implements part.Part.
func (c *Catalog) Close(context.Context) error {
	c.adopter.stop()
	return nil
}

// Documents returns the document with the definitions of the API.
func (c *Catalog) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return c.use(text) },
	}}
}

// use puts another document in force.
func (c *Catalog) use(text []byte) error {
	m, err := c.codec.Decode(text)
	if err != nil {
		return err
	}
	return c.Alone(func() error {
		c.change(func(next *inForce) { next.managed = m })
		return nil
	})
}

// change changes the definitions, and calls the watchers.
func (c *Catalog) change(edit func(next *inForce)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.current.Load()
	next := *before
	edit(&next)
	next.list()
	c.current.Store(&next)
	for _, changed := range c.watchers {
		changed()
	}
	if before.started {
		c.adopter.add(tenantsWithNews(before, &next))
	}
}

// Planned returns the streams and queues that would be in force with another configuration.
func (c *Catalog) Planned(cfg *config.Config) ([]*Stream, []*Queue, error) {
	next := *c.current.Load()
	file, err := c.readFile(cfg.FlowFile)
	next.file = file
	next.list()
	return next.streams, next.queues, err
}

// list sets the streams and queues to those of the file and of the document. If both have a name,
// the stream or queue of the document runs, because it has the messages.
func (now *inForce) list() {
	before := earlier{streams: now.streams, queues: now.queues}
	now.streams, now.queues, now.shadowed = nil, nil, nil
	for name, d := range now.managed.Streams {
		now.streams = append(now.streams, before.stream(name, d.Generation, d.StreamDefinition))
	}
	for name, d := range now.managed.Queues {
		now.queues = append(now.queues, before.queue(name, d.Generation, d.QueueDefinition))
	}
	for name, d := range now.file.Streams {
		if _, isMade := now.managed.Streams[name]; isMade {
			now.shadowed = append(now.shadowed, name)
		} else {
			now.streams = append(now.streams, before.stream(name, 0, d))
		}
	}
	for name, d := range now.file.Queues {
		if _, isMade := now.managed.Queues[name]; isMade {
			now.shadowed = append(now.shadowed, name)
		} else {
			now.queues = append(now.queues, before.queue(name, 0, d))
		}
	}
	slices.SortFunc(now.streams, func(a, b *Stream) int { return a.compare(&b.Entry) })
	slices.SortFunc(now.queues, func(a, b *Queue) int { return a.compare(&b.Entry) })
	slices.Sort(now.shadowed)
}

// Watch calls changed now, and after each change of the definitions. The calls come one after the
// other, and while no reload runs except the one that makes the change. A watcher calls Watch in
// its Start.
func (c *Catalog) Watch(changed func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watchers = append(c.watchers, changed)
	changed()
}

// MemoryLimit returns the option memory_limit, which is 0 if there is none.
func (c *Catalog) MemoryLimit() int64 { return c.current.Load().memoryLimit }

// Streams returns the streams of all tenants, sorted by tenant and name. The caller must not change
// the slice.
func (c *Catalog) Streams() []*Stream { return c.current.Load().streams }

// Queues is like Streams.
func (c *Catalog) Queues() []*Queue { return c.current.Load().queues }

// StreamsOf returns the streams of a tenant, or those of the broker for "".
func (c *Catalog) StreamsOf(tenant string) []*Stream {
	return ofTenant(c.Streams(), tenant, func(s *Stream) string { return s.Tenant })
}

// QueuesOf is like StreamsOf.
func (c *Catalog) QueuesOf(tenant string) []*Queue {
	return ofTenant(c.Queues(), tenant, func(q *Queue) string { return q.Tenant })
}

// ofTenant returns the items of one tenant from a list that is sorted by tenant.
func ofTenant[T any](all []T, tenant string, tenantOf func(T) string) []T {
	first, _ := slices.BinarySearchFunc(all, tenant, func(item T, tenant string) int {
		return strings.Compare(tenantOf(item), tenant)
	})
	end := first
	for end < len(all) && tenantOf(all[end]) == tenant {
		end++
	}
	return all[first:end]
}

// Stream returns a stream of a tenant or of the broker, or nil if there is none with the name.
func (c *Catalog) Stream(tenant, name string) *Stream {
	return find(c.Streams(), tenant, name)
}

// StreamWithKey is like Stream, for the result of Entry.Key.
func (c *Catalog) StreamWithKey(tenant, key string) *Stream {
	for _, s := range c.StreamsOf(tenant) {
		if s.Key() == key {
			return s
		}
	}
	return nil
}

// Has reports whether a stream is still in force, possibly with a changed definition.
func (c *Catalog) Has(s *Stream) bool {
	now := c.Stream(s.Tenant, s.Name)
	return now != nil && now.Generation == s.Generation
}

// Queue is like Stream.
func (c *Catalog) Queue(tenant, name string) *Queue {
	return find(c.Queues(), tenant, name)
}

// find returns a stream or a queue of a list that is sorted by tenant and name, or nil.
func find[D interface{ compareTo(tenant, name string) int }](all []D, tenant, name string) D {
	i, found := sort.Find(len(all), func(i int) int { return -all[i].compareTo(tenant, name) })
	if !found {
		var none D
		return none
	}
	return all[i]
}

// Obsolete reports whether a log without a definition was deleted through the API. It is for
// logset.Set.Update. A node whose document is older than the log does not report that.
func (c *Catalog) Obsolete() func(id string) bool {
	newest := c.current.Load().managed.Generation
	return func(id string) bool {
		owner, ok := OwnerOf(id)
		return ok && owner.Generation != 0 && owner.Generation <= newest
	}
}

// Warnings returns what operators should know about the definitions, in one phrase each.
func (c *Catalog) Warnings() (all []string) {
	now := c.current.Load()
	for _, name := range now.shadowed {
		all = append(all, "flow_file and the console both define "+name+
			", and the console's is in force: remove one of them")
	}
	sum := 0.0
	for _, s := range now.streams {
		sum += float64(s.MaxBytes)
	}
	for _, q := range now.queues {
		sum += float64(q.MaxBytes)
	}
	if now.volume > 0 && sum > float64(now.volume)/2 {
		all = append(all, fmt.Sprintf("streams and queues may grow to more than half of the "+
			"store's volume: their max_bytes add up to %.0f MB of %d MB",
			sum/1e6, now.volume/1e6))
	}
	return all
}

// Export returns what the broker's operators have made as a part of a flow_file, by its name.
func (c *Catalog) Export() (map[string]string, error) {
	all := logspec.Logs{
		Streams: make(map[string]logspec.StreamDefinition),
		Queues:  make(map[string]logspec.QueueDefinition),
	}
	for _, s := range c.StreamsOf("") {
		if !s.InFile() {
			all.Streams[s.Name] = s.Definition
		}
	}
	for _, q := range c.QueuesOf("") {
		if !q.InFile() {
			all.Queues[q.Name] = q.Definition
		}
	}
	if len(all.Streams)+len(all.Queues) == 0 {
		return nil, nil
	}
	var text strings.Builder
	text.WriteString("# Add these tables to flow_file. A stream or queue of a file begins empty.\n")
	e := toml.NewEncoder(&text)
	e.Indent = ""
	err := e.Encode(all)
	return map[string]string{"streams.toml": text.String()}, err
}
