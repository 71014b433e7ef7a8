package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// The ids of the logs of streams and of queues begin with these. The qualified name follows, then
// the generation, and then what tells the logs of one definition apart.
const (
	StreamIDs = broker.LogIDs + "stream/"
	QueueIDs  = broker.LogIDs + "queue/"
)

// separator is in no name of a tenant, a stream or a queue.
const separator = "+"

// Qualified returns the name of a stream or a queue among those of all tenants, as for flows.
func Qualified(tenant, name string) string {
	if tenant == "" {
		return name
	}
	return tenant + separator + name
}

// split is the reverse of Qualified.
func split(qualified string) (tenant, name string) {
	if tenant, name, ok := strings.Cut(qualified, separator); ok {
		return tenant, name
	}
	return "", qualified
}

// Entry is what streams and queues have in common. It is never changed.
type Entry struct {
	Tenant, Name string
	Mount        string // This is the prefix of the tenant's topics, or "".
	// Generation is 0 for a definition of flow_file. One of the API has a number that no earlier
	// one had, so it never finds the messages of an earlier one with its name.
	Generation uint64
	MaxAge     time.Duration // 0 means that there is no limit.
	MaxBytes   int64
	// Filters are those of the definition, with Mount.
	Filters []string
}

// newEntry returns the Entry of a definition that is complete and valid.
func newEntry(
	qualified string, generation uint64, filters []string, age amount.Age, size amount.Size,
) Entry {
	e := Entry{Generation: generation}
	e.Tenant, e.Name = split(qualified)
	e.Mount = broker.TenantPrefix(e.Tenant)
	e.MaxAge, _ = age.Duration()
	e.MaxBytes, _ = size.Bytes()
	for _, filter := range filters {
		e.Filters = append(e.Filters, e.Mount+filter)
	}
	return e
}

// Qualified returns the name with the tenant.
func (e *Entry) Qualified() string { return Qualified(e.Tenant, e.Name) }

// InFile reports whether flow_file has the definition.
func (e *Entry) InFile() bool { return e.Generation == 0 }

// Key identifies the messages of the definition. It stays the same when the definition is changed.
func (e *Entry) Key() string { return e.Qualified() + "/" + strconv.FormatUint(e.Generation, 10) }

// Takes reports whether a filter matches a topic name, as the tenant sees both. So a tenant's #
// does not match its topics that begin with $. name has the Mount.
func (e *Entry) Takes(name string) bool {
	name, ok := strings.CutPrefix(name, e.Mount)
	return ok && name != "" && slices.ContainsFunc(e.Filters, func(filter string) bool {
		return topic.Match(filter[len(e.Mount):], name)
	})
}

func (e *Entry) compare(other *Entry) int { return e.compareTo(other.Tenant, other.Name) }

func (e *Entry) compareTo(tenant, name string) int {
	return cmp.Or(strings.Compare(e.Tenant, tenant), strings.Compare(e.Name, name))
}

// Stream is a stream that is in force.
type Stream struct {
	Entry
	Definition logspec.StreamDefinition // Its defaults are filled in.
	Logs       []string                 // These are the ids of the partitions.
}

// shardGroups is the number of Raft groups of a cluster. Shard n is in group n modulo shardGroups.
const shardGroups = 64

func newStream(qualified string, generation uint64, d logspec.StreamDefinition) *Stream {
	s := &Stream{Entry: newEntry(qualified, generation, d.Filters, d.MaxAge, d.MaxBytes)}
	s.Definition = d
	first := int(store.ShardOf(s.Key()))
	for p := range d.Partitions {
		prefix := fmt.Sprintf("%s%s/%d-of-%d/", StreamIDs, s.Key(), p, d.Partitions)
		s.Logs = append(s.Logs, store.KeyIn(byte((first+p)%shardGroups), prefix))
	}
	return s
}

// With returns the stream as it would be with another definition, which must be complete.
func (s *Stream) With(d logspec.StreamDefinition) *Stream {
	d.Partitions = s.Definition.Partitions
	return newStream(s.Qualified(), s.Generation, d)
}

// Retention returns the limits of each partition.
func (s *Stream) Retention() logset.Retention {
	return logset.Retention{
		Age: s.MaxAge, Bytes: s.MaxBytes / int64(len(s.Logs)), Keep: s.Definition.Keep,
	}
}

// Queue is a queue that is in force.
type Queue struct {
	Entry
	Definition logspec.QueueDefinition // Its defaults are filled in.
	// Log and DeadLog are the ids of the logs of its messages and of its dead letters. Both are in
	// the same shard, so one node has both.
	Log, DeadLog string
}

func newQueue(qualified string, generation uint64, d logspec.QueueDefinition) *Queue {
	q := &Queue{Entry: newEntry(qualified, generation, []string{d.Filter}, d.MaxAge, d.MaxBytes)}
	q.Definition, q.Log = d, QueueIDs+q.Key()+"/messages"
	q.DeadLog = store.KeyIn(store.ShardOf(q.Log), QueueIDs+q.Key()+"/dead/")
	return q
}

// Owner is the definition that a log belongs to, or has belonged to.
type Owner struct {
	Tenant, Name string
	Generation   uint64
}

// OwnerOf returns the Owner of a log. ok is false if the id is not that of a stream or a queue.
func OwnerOf(id string) (o Owner, ok bool) {
	rest, ok := strings.CutPrefix(id, StreamIDs)
	if !ok {
		rest, ok = strings.CutPrefix(id, QueueIDs)
	}
	levels := strings.SplitN(rest, "/", 3)
	if !ok || len(levels) < 3 {
		return o, false
	}
	o.Tenant, o.Name = split(levels[0])
	generation, err := strconv.ParseUint(levels[1], 10, 64)
	o.Generation = generation
	return o, err == nil
}

// RetiredOwner returns the definition that a log of a stream or a queue has belonged to.
func RetiredOwner(id string) retired.Owner {
	o, _ := OwnerOf(id)
	kind := retired.Queue
	if strings.HasPrefix(id, StreamIDs) {
		kind = retired.Stream
	}
	return retired.Owner{Kind: kind, Name: Qualified(o.Tenant, o.Name)}
}

// PartitionsOf returns how many partitions the stream of a log has.
func PartitionsOf(id string) int {
	levels := strings.Split(strings.TrimPrefix(id, StreamIDs), "/")
	if len(levels) < 3 {
		return 0
	}
	_, count, _ := strings.Cut(levels[2], "-of-")
	n, _ := strconv.Atoi(count) // It is 0 for another id.
	return n
}
