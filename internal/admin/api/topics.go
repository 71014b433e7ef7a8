package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/admin/topictree"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// topics has the operations about topics with their rates and last values. Each message counts
// on the machine that its publisher is connected to, so the numbers of all machines add up.
type topics struct {
	*Operations
	some  *fanout.Request[topicQuery, *TopicLevels]
	found *fanout.Request[findQuery, []Topic]
}

type topicQuery struct {
	pernode.Where
	Prefix string `query:"prefix" doc:"a topic and a slash; without it the first levels"`
	After  string `query:"after" doc:"the last topic of the previous page, and a slash"`
	Limit  int    `query:"limit" default:"100" minimum:"1" maximum:"500"`
	Since  uint64 `query:"since" doc:"seq from an earlier response, to get only what has changed since. A cluster returns everything"`
}

// Topic is a level of topics. Its numbers are about the topic itself and all below it.
type Topic struct {
	Topic    string      `json:"topic"`
	Topics   int         `json:"topics" doc:"at least this many have messages"`
	Messages uint64      `json:"messages"`
	Rate     float64     `json:"rate" doc:"messages per second"`
	Retained bool        `json:"retained" doc:"this exact topic has a retained message"`
	Last     *TopicValue `json:"last,omitempty" doc:"the last message on this exact topic"`
}

// TopicValue is the last message to a topic.
type TopicValue struct {
	Size    int       `json:"size"`
	QoS     byte      `json:"qos"`
	Retain  bool      `json:"retain,omitempty"`
	Client  string    `json:"client,omitempty"`
	Time    time.Time `json:"time,omitzero"`
	Payload []byte    `json:"payload,omitempty" doc:"the first 512 bytes, in Base64; it needs the scope payloads:read"`
}

// TopicLevels are some levels of topics, with the numbers of one machine or of all.
type TopicLevels struct {
	Items []Topic   `json:"items"`
	More  bool      `json:"more"`
	Seq   uint64    `json:"seq" doc:"for since"`
	Begun time.Time `json:"begun" doc:"since when messages are counted"`
	Lost  uint64    `json:"lost" doc:"messages that were not counted because of overload"`
}

type topicPage struct {
	Body struct {
		TopicLevels
		Missing []string `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

func (t *topics) mount(a *admin.API) {
	const tag = "Messages"
	t.some = fanout.Add(t.Nodes, "topics", t.here)
	t.found = fanout.Add(t.Nodes, "topics-found", t.findHere)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/topics", "list-topics", tag,
		"List the topic levels below a prefix, with their rates and last values"), t.list)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/topics/find", "find-topics",
		tag, "Search topics on any level by name, most recently active first"),
		t.find)
}

func (t *topics) here(ctx context.Context, q topicQuery) (*TopicLevels, error) {
	if q.Prefix != "" && !strings.HasSuffix(q.Prefix, "/") {
		return nil, admin.Invalid("query.prefix", "expected a topic and a slash, such as home/")
	}
	v := viewOf(ctx)
	page, err := t.treeOf(v.mount(q.Prefix)).Children(topictree.Query{
		Prefix: v.mount(q.Prefix), After: v.after(q.After), Limit: q.Limit, Since: q.Since,
	})
	if err != nil {
		return nil, v.busy(err)
	}
	if v != "" {
		page.Seq, page.Lost = 0, 0 // they count the messages of all tenants
	}
	return &TopicLevels{
		topicsOf(ctx, page.Topics), page.More, page.Seq, page.Begun, page.Lost,
	}, nil
}

// treeOf returns the tree that has the topics below a prefix.
func (o *Operations) treeOf(prefix string) *topictree.Tree {
	if strings.HasPrefix(prefix, broker.TenantRoot) {
		return o.tenantTree
	}
	return o.tree
}

// busy returns the problem for an error of a tree.
func (v view) busy(err error) error {
	return admin.NewProblem(http.StatusServiceUnavailable, "busy",
		cmp.Or(v.detail(err.Error()), "the topics are not available now; try again"))
}

func (t *topics) list(ctx context.Context, q *topicQuery) (*topicPage, error) {
	if len(t.Nodes.Peers()) > 0 || viewOf(ctx) != "" {
		q.Since = 0 // what has not changed on one machine is a part of the sum, too
	}
	found, err := t.some.Send(ctx, *q, q.Node)
	if err != nil {
		return nil, err
	}
	out := &topicPage{}
	b := &out.Body
	b.Missing = found.Missing
	if len(found.All) == 1 {
		b.TopicLevels = *found.All[0].Value
		return out, nil
	}
	lists := make([][]Topic, 0, len(found.All))
	for _, a := range found.All {
		lists = append(lists, a.Value.Items)
		b.More = b.More || a.Value.More
		b.Seq, b.Lost = max(b.Seq, a.Value.Seq), b.Lost+a.Value.Lost
		if a.Value.Begun.After(b.Begun) {
			b.Begun = a.Value.Begun
		}
	}
	b.Items = sumOfTopics(lists)
	slices.SortFunc(b.Items, func(a, b Topic) int { return strings.Compare(a.Topic, b.Topic) })
	if len(b.Items) > q.Limit {
		b.Items, b.More = b.Items[:q.Limit], true
	}
	return out, nil
}

// sumOfTopics returns each topic once, with the numbers of all lists.
func sumOfTopics(lists [][]Topic) []Topic {
	sums := map[string]*Topic{}
	for _, list := range lists {
		for i := range list {
			part := &list[i]
			sum := sums[part.Topic]
			if sum == nil {
				sums[part.Topic] = part
				continue
			}
			sum.Topics = max(sum.Topics, part.Topics) // retained ones are the same everywhere
			sum.Messages, sum.Rate = sum.Messages+part.Messages, sum.Rate+part.Rate
			sum.Retained = sum.Retained || part.Retained
			if part.at().After(sum.at()) || sum.Last == nil {
				sum.Last = part.Last
			}
		}
	}
	all := make([]Topic, 0, len(sums))
	for sum := range maps.Values(sums) {
		all = append(all, *sum)
	}
	return all
}

// at returns when the last message has come.
func (t *Topic) at() time.Time {
	if t.Last == nil {
		return time.Time{}
	}
	return t.Last.Time
}

type findQuery struct {
	pernode.Where
	Text  string `query:"text" required:"true" minLength:"1" doc:"case-insensitive"`
	Limit int    `query:"limit" default:"100" minimum:"1" maximum:"500"`
}

func (t *topics) findHere(ctx context.Context, q findQuery) ([]Topic, error) {
	v := viewOf(ctx)
	found, err := t.treeOf(string(v)).FindBelow(string(v), q.Text, q.Limit)
	if err != nil {
		return nil, v.busy(err)
	}
	return topicsOf(ctx, found), nil
}

func (t *topics) find(ctx context.Context, q *findQuery) (*admin.Items[Topic], error) {
	found, err := t.found.Send(ctx, *q, q.Node)
	if err != nil {
		return nil, err
	}
	if len(found.All) == 1 {
		return pernode.Merge(found, func(*Topic, string) {}), nil
	}
	lists := make([][]Topic, 0, len(found.All))
	for _, a := range found.All {
		lists = append(lists, a.Value)
	}
	all := sumOfTopics(lists)
	slices.SortFunc(all, func(a, b Topic) int {
		return cmp.Or(b.at().Compare(a.at()), strings.Compare(a.Topic, b.Topic))
	})
	out := admin.ItemsOf(all[:min(len(all), q.Limit)])
	out.Body.Missing = found.Missing
	return out, nil
}

// topicsOf returns topics as the one who asks may see them.
func topicsOf(ctx context.Context, all []topictree.Topic) []Topic {
	mayRead, in := admin.CallerOf(ctx).May(accounts.ReadPayloads), viewOf(ctx)
	out := make([]Topic, 0, len(all))
	for i := range all {
		t := &all[i]
		row := Topic{
			Topic: in.unmount(t.Topic), Topics: t.Topics, Messages: t.Messages, Rate: t.Rate,
			Retained: t.Retained,
		}
		if v := t.Last; v != nil {
			row.Last = &TopicValue{
				Size: v.Size, QoS: v.QoS, Retain: v.Retain, Client: v.ClientID, Time: v.At.UTC(),
			}
			if mayRead {
				row.Last.Payload = v.Payload
			}
		}
		out = append(out, row)
	}
	return out
}
