// Package feed lets MQTT clients read streams, by subscribing to
//
//	$stream/NAME[/FILTER]   from the user property stream-offset
//	$s/OFFSET/FILTER        the same without properties, from the stream that covers FILTER
//	$history/N/FILTER       the last N messages of each topic, and then the live ones
//
// It is a broker.FeedSource, and each subscription has a stream.Reader. See ADR 123.
package feed

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
)

const (
	streamPrefix  = "$stream/"
	offsetPrefix  = "$s/"
	historyPrefix = "$history/"
	// keepsPrefix, before the level that follows a prefix, keeps both in the topic of each message.
	keepsPrefix = "="
	// maxPerTopic is the highest N of $history/N/, and the highest keep of a stream.
	maxPerTopic = 10_000
)

// offsetProperties are the names of the user property with the offset. EMQX accepts both.
var offsetProperties = []string{"stream-offset", "$stream.start-from"}

// Feature is the part of a server that serves the three prefixes.
type Feature struct {
	part.List // It is empty: the feature has nothing to start or to close.
	Streams   *stream.Streams
}

// AddHooks lets clients subscribe to streams.
func (f Feature) AddHooks(o *broker.Options) { o.Feeds = append(o.Feeds, source{f.Streams}) }

// Reserves reports whether operators must not publish to a topic.
func (f Feature) Reserves(name string) bool {
	tenant, name := broker.SplitTenant(name)
	return source{f.Streams}.Reserves(tenant, name)
}

// source is the broker.FeedSource of the streams.
type source struct{ streams *stream.Streams }

// splitPrefix returns the prefix of a name and the rest. The prefix is "" if it has none of ours.
func splitPrefix(name string) (prefix, rest string) {
	for _, prefix := range [...]string{streamPrefix, offsetPrefix, historyPrefix} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			return prefix, rest
		}
	}
	return "", name
}

// Reserves implements broker.FeedSource.
func (s source) Reserves(tenant, name string) bool {
	prefix, _ := splitPrefix(name)
	return prefix != "" && len(s.streams.Catalog.StreamsOf(tenant)) > 0
}

// request is a subscription that was understood.
type request struct {
	streams *stream.Streams
	client  *broker.Client
	mount   string
	resumed bool
	// namesStream is false if the broker chooses the stream for the filter.
	namesStream bool

	// stream is nil until open if a resumed subscription does not name it. Its cursor does.
	stream    *catalog.Stream
	isMissing bool // A resumed subscription names a stream that this node does not have.
	mayChoose bool // The subscription begins in the past, and any stream with its topics will do.
	start     stream.Start
	// offset is the value of the user property, and restarts says that there is one.
	offset    string
	restarts  bool
	selection stream.Selection
	// filters are those that the subscription stands for, with the mount point. isWhole is true if
	// they are those of the stream, because the subscription has none of its own.
	filters []string
	isWhole bool
}

// refusal returns the error for a subscription that cannot be served.
func refusal(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), mqtt.TopicFilterInvalid)
}

// Find implements broker.FeedSource.
func (s source) Find(from broker.FeedRequest) (*broker.Feed, error) {
	prefix, rest := splitPrefix(from.Filter)
	if prefix == "" || !from.Resumed && !s.Reserves(from.Client.TenantName(), from.Filter) {
		return nil, nil
	}
	r := &request{
		streams: s.streams, client: from.Client, mount: from.MountPoint, resumed: from.Resumed,
		start: stream.Start{Latest: true}, namesStream: prefix == streamPrefix,
	}
	if from.Adopted {
		r.offset = unknownOffset
	}
	first, filter, hasFilter := strings.Cut(rest, "/")
	if filter == "" && (hasFilter || prefix != streamPrefix) {
		return nil, refusal("expected $stream/NAME, $stream/NAME/FILTER, $s/OFFSET/FILTER or " +
			"$history/N/FILTER")
	}
	topicPrefix := ""
	if name, ok := strings.CutPrefix(first, keepsPrefix); ok {
		if !hasFilter {
			return nil, refusal("expected $stream/=NAME/FILTER, such as $stream/=%.64s/#", name)
		}
		topicPrefix, first = prefix+first+"/", name
	}
	if hasFilter {
		r.selection.Filter = r.mount + filter
		r.filters = []string{r.selection.Filter}
	}
	var err error
	switch prefix {
	case streamPrefix:
		err = r.byName(first, from.Properties)
	case offsetPrefix:
		err = r.byOffset(first)
	default:
		err = r.byCount(first)
	}
	if err != nil {
		return nil, err
	}
	return &broker.Feed{
		Filter: from.Filter, Filters: r.filters, TopicPrefix: topicPrefix, Open: r.open,
		Restart: r.restarts, Continues: r.continues,
	}, nil
}

// byName completes a request for $stream/NAME.
func (r *request) byName(name string, properties []mqtt.UserProperty) error {
	r.stream = r.streams.Find(r.client.TenantName(), name)
	var visible []string
	if r.stream != nil {
		visible = filtersBelow(r.mount, r.stream.Filters)
	}
	switch {
	case r.stream == nil && r.resumed:
		r.isMissing = true // Its cursor tells whether the stream was deleted.
	case len(visible) == 0 && r.resumed:
		return refusal("the stream has no topics for this client any more")
	case len(visible) == 0:
		return refusal("there is no stream %.64q", name)
	case r.filters == nil:
		r.filters, r.isWhole = visible, true
	case !r.resumed && !slices.ContainsFunc(visible, r.overlaps):
		return refusal("the stream %s has no topics that match this filter", name)
	}
	for _, p := range properties {
		if slices.Contains(offsetProperties, string(p.Name)) {
			r.offset, r.restarts = string(p.Value), true
			return r.parseStart(r.offset)
		}
	}
	return nil
}

func (r *request) overlaps(filter string) bool {
	return filters.Overlaps(filter, r.selection.Filter)
}

// filtersBelow returns the parts of some filters that the clients of a mount point can see.
func filtersBelow(mount string, all []string) (below []string) {
	for _, filter := range all {
		if part, ok := filterBelow(mount, filter); ok && !slices.Contains(below, part) {
			below = append(below, part)
		}
	}
	return below
}

// filterBelow replaces the wildcards of a filter that stand for the levels of a mount point.
func filterBelow(mount, filter string) (string, bool) {
	if strings.HasPrefix(filter, mount) {
		return filter, true
	}
	if !strings.HasSuffix(mount, "/") || mount[0] == '$' && filter[0] != '$' {
		return "", false
	}
	for level := range strings.SplitSeq(strings.TrimSuffix(mount, "/"), "/") {
		if filter == "#" {
			break
		}
		own, rest, hasMore := strings.Cut(filter, "/")
		if !hasMore || own != "+" && own != level {
			return "", false
		}
		filter = rest
	}
	return mount + filter, true
}

func (r *request) parseStart(offset string) (err error) {
	r.start, err = stream.ParseStart(offset)
	if err != nil {
		return refusal("%v", err)
	}
	return nil
}

// covering returns the best stream for the filter, or nil.
func (r *request) covering(needsKeep bool) *catalog.Stream {
	return r.streams.Covering(r.client.TenantName(), needsKeep, r.filterInTenant())
}

func (r *request) filterInTenant() string {
	return strings.TrimPrefix(r.selection.Filter, broker.TenantPrefix(r.client.TenantName()))
}

// chooseByContent takes another stream if that has more of the past that the reader asks for.
func (r *request) chooseByContent(ctx context.Context) {
	past := r.selection
	past.From = r.start.Time
	best := r.streams.ReachingFurthest(ctx, r.client.TenantName(), past, r.filterInTenant())
	r.stream = cmp.Or(best, r.stream)
}

// byOffset completes a request for $s/OFFSET/FILTER.
func (r *request) byOffset(offset string) error {
	if r.resumed {
		return nil
	}
	r.stream = r.covering(false)
	if r.stream == nil {
		return refusal("no stream has all topics of this filter")
	}
	err := r.parseStart(offset)
	r.mayChoose = !r.start.Latest && len(r.start.After) == 0
	return err
}

// byCount completes a request for $history/N/FILTER.
func (r *request) byCount(count string) error {
	n, err := strconv.ParseUint(count, 10, 16)
	if err != nil || n < 1 || n > maxPerTopic {
		return refusal("expected $history/N/FILTER with N from 1 to %d, not %.20q",
			maxPerTopic, count)
	}
	r.selection.PerTopic, r.start = int(n), stream.Start{}
	if r.resumed {
		return nil
	}
	r.stream = r.covering(true)
	if r.stream == nil {
		return refusal("no stream with keep has all topics of this filter")
	}
	r.mayChoose = true
	return nil
}

// open is broker.Feed.Open.
func (r *request) open(ctx context.Context, cursor []byte) (broker.FeedReader, error) {
	if r.isWhole && strings.HasSuffix(r.mount, "/") { // The owners leave out what is not below it.
		r.selection.Filter = r.mount + "#"
	}
	var opened *reader
	var err error
	if r.resumed {
		opened, err = r.resume(ctx, cursor)
	} else {
		opened, err = r.begin(ctx)
	}
	if err != nil {
		return nil, withCode(err)
	}
	opened.hide = opened.from.Show(r.client.ID)
	return opened, nil
}

// begin returns a reader that is at the start of a new subscription.
func (r *request) begin(ctx context.Context) (_ *reader, err error) {
	opened := &reader{request: r}
	if r.mayChoose {
		r.chooseByContent(ctx)
		opened.prologue, err = r.beginPrologue(ctx)
		if err != nil {
			return nil, err
		}
	}
	opened.from, err = r.streams.NewReader(ctx, r.stream, r.selection, r.start)
	return opened, err
}
