package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// Stream is a stream, as the API shows it.
type Stream struct {
	Name       string                   `json:"name"`
	InFile     bool                     `json:"in_file" doc:"flow_file defines it, so the API cannot change it"`
	Definition logspec.StreamDefinition `json:"definition"`
	Messages   int64                    `json:"messages" doc:"a history counts those beyond keep for up to 20 seconds"`
	Bytes      int64                    `json:"bytes" doc:"as they count for max_bytes"`
	Topics     int                      `json:"topics,omitempty" doc:"of a history"`
	Oldest     time.Time                `json:"oldest,omitzero" doc:"the time of the oldest message"`
	Newest     time.Time                `json:"newest,omitzero"`
	Dropped    int64                    `json:"dropped" doc:"messages that it has missed since the start: there was no room, or they were too large"`
	Problem    string                   `json:"problem,omitempty" doc:"why it cannot be read"`
	Readers    []StreamReader           `json:"readers" nullable:"false" doc:"the 100 MQTT subscriptions with the most lag"`
	AllReaders int                      `json:"all_readers"`
}

// StreamReader is a subscription that reads a stream.
type StreamReader struct {
	Client string `json:"client"`
	Filter string `json:"filter,omitempty"`
	Lag    int64  `json:"lag" doc:"how many messages of the stream it has not passed yet"`
	Missed int64  `json:"missed" doc:"how many were trimmed before it had passed them"`
}

const maxReaders = 100

type streamList struct {
	Body struct {
		Items       []Stream `json:"items" nullable:"false"`
		Unavailable string   `json:"unavailable,omitempty" doc:"why no stream can be created"`
		Missing     []string `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

type oneStream struct{ Body Stream }

// statusQuery asks a node about the streams of a tenant, or about the one with Name.
type statusQuery struct {
	Tenant string `json:",omitempty"`
	Name   string `json:",omitempty"`
}

func (s *routes) statusHere(_ context.Context, q statusQuery) (all []stream.Status, _ error) {
	for _, st := range s.Catalog.StreamsOf(q.Tenant) {
		if q.Name == "" || q.Name == st.Name {
			all = append(all, s.Status(st))
		}
	}
	return all, nil
}

func (s *routes) list(ctx context.Context, in *Owner) (*streamList, error) {
	owner, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	var held *broker.Tenant
	out := new(streamList)
	if owner != "" {
		t, release, err := s.Tenants.Hold(ctx, owner)
		if err != nil {
			out.Body.Unavailable = err.Error()
		} else {
			defer release()
			held = t
		}
	}
	if err := s.Catalog.Unavailable(held); err != nil {
		out.Body.Unavailable = err.Error()
	}
	out.Body.Items = []Stream{}
	all := s.Catalog.StreamsOf(owner)
	if len(all) == 0 {
		return out, nil
	}
	found, err := s.status.Send(ctx, statusQuery{Tenant: owner}, "")
	if err != nil {
		return nil, err
	}
	if admin.TenantOf(ctx) == "" {
		out.Body.Missing = found.Missing
	}
	byKey := statusesByKey(found)
	for _, st := range all {
		out.Body.Items = append(out.Body.Items, describeStream(st, byKey[st.Key()]))
	}
	return out, nil
}

func (s *routes) get(ctx context.Context, in *Named) (*oneStream, error) {
	st, err := in.Find(ctx, s.Streams)
	if err != nil {
		return nil, err
	}
	found, err := s.status.Send(ctx, statusQuery{st.Tenant, st.Name}, "")
	if err != nil {
		return nil, err
	}
	return &oneStream{describeStream(st, statusesByKey(found)[st.Key()])}, nil
}

func statusesByKey(found *fanout.Answers[[]stream.Status]) map[string][]stream.Status {
	all := make(map[string][]stream.Status)
	for _, node := range found.All {
		for _, status := range node.Value {
			all[status.Key] = append(all[status.Key], status)
		}
	}
	return all
}

// describeStream joins what the nodes know of a stream.
func describeStream(st *catalog.Stream, nodes []stream.Status) Stream {
	out := Stream{
		Name: st.Name, InFile: st.InFile(), Definition: st.Definition, Readers: []StreamReader{},
	}
	partitions := make(map[int]stream.PartitionStatus) // Two nodes may have one during a failover.
	for _, node := range nodes {
		out.Dropped += node.Dropped.N
		out.AllReaders += node.AllReaders
		out.Problem = cmp.Or(out.Problem, node.Problem)
		for _, p := range node.Partitions {
			if p.Head >= partitions[p.Number].Head {
				partitions[p.Number] = p
			}
		}
	}
	for _, p := range partitions {
		out.add(p)
	}
	if closed := len(st.Logs) - len(partitions); closed > 0 && out.Problem == "" {
		out.Problem = fmt.Sprintf("%d of %d partitions are not open on a node that responds",
			closed, len(st.Logs))
	}
	for _, node := range nodes {
		for _, r := range node.Readers {
			out.Readers = append(out.Readers, describeReader(st, r, partitions))
		}
	}
	slices.SortStableFunc(out.Readers, func(a, b StreamReader) int {
		return cmp.Compare(b.Lag, a.Lag)
	})
	out.Readers = out.Readers[:min(len(out.Readers), maxReaders)]
	return out
}

// add adds the contents of a partition.
func (s *Stream) add(p stream.PartitionStatus) {
	s.Messages, s.Bytes, s.Topics = s.Messages+p.Messages, s.Bytes+p.Bytes, s.Topics+p.Topics
	if p.Oldest == 0 {
		return
	}
	if oldest := time.UnixMilli(p.Oldest).UTC(); s.Oldest.IsZero() || oldest.Before(s.Oldest) {
		s.Oldest = oldest
	}
	if newest := time.UnixMilli(p.Newest).UTC(); newest.After(s.Newest) {
		s.Newest = newest
	}
}

func describeReader(
	st *catalog.Stream, r stream.ReaderStatus, partitions map[int]stream.PartitionStatus,
) StreamReader {
	out := StreamReader{
		Client: r.Name, Filter: strings.TrimPrefix(r.Filter, st.Mount), Missed: r.Missed,
	}
	for number, passed := range r.Ordinals {
		if p := partitions[number]; p.Head > passed {
			out.Lag += min(int64(p.Head-passed), p.Messages)
		}
	}
	return out
}
