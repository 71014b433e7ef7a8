// Package api shows operators the retired mailboxes, and what a reload would remove.
package api

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/retired"
)

// Feature is the Keeper as a part of a server.
type Feature struct {
	*retired.Keeper
	broker   *broker.Broker
	listing  *fanout.Request[struct{}, []RetiredItem]
	deleting *fanout.Request[retired.Owner, []RetiredItem]
	counting *fanout.Request[[]retired.Effect, []adminapi.Removal]
}

// New returns the Feature of a Keeper.
func New(k *retired.Keeper, b *broker.Broker) *Feature { return &Feature{Keeper: k, broker: b} }

// RetiredItem is something that no file defines any more, and whose messages are kept.
type RetiredItem struct {
	Kind     string    `json:"kind" enum:"stream,queue,flow,bridge,delayed"`
	Name     string    `json:"name"`
	Messages int64     `json:"messages"`
	Until    time.Time `json:"until" doc:"when they are deleted, unless that ends a lack of room on the disk earlier"`
}

type retiredName struct {
	Kind string `path:"kind" enum:"stream,queue,flow,bridge,delayed"`
	Name string `path:"name" maxLength:"200"`
}

// Routes adds the operations on retired items, and the questions between nodes.
func (f *Feature) Routes(a *admin.API, m *fanout.Nodes) {
	f.listing = fanout.Add(m, "retired", func(context.Context, struct{}) ([]RetiredItem, error) {
		all, err := f.List()
		return f.itemsOf(all), err
	})
	f.deleting = fanout.Add(m, "retired-delete",
		func(_ context.Context, o retired.Owner) ([]RetiredItem, error) {
			all, err := f.Delete(o)
			return f.itemsOf(all), err
		})
	f.counting = fanout.Add(m, "retired-preview", f.countHere)
	const tag = "Settings"
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/retired", "list-retired",
		tag, "List what has disappeared from a file, and whose messages are kept"), f.list)
	admin.Add(a, accounts.WriteFlows, admin.Describe(http.MethodDelete, "/retired/{kind}/{name}",
		"delete-retired", tag, "Delete the messages of something that is retired"), f.delete)
}

func (f *Feature) itemsOf(all []retired.Mailbox) (items []RetiredItem) {
	for _, m := range all {
		items = append(items, RetiredItem{m.Kind, m.Name, m.Messages, f.Until(m).UTC()})
	}
	return joined(items)
}

// joined sorts items, and adds up those of one owner.
func joined(all []RetiredItem) (sums []RetiredItem) {
	compare := func(a, b RetiredItem) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	}
	slices.SortFunc(all, compare)
	for _, item := range all {
		if n := len(sums); n > 0 && compare(sums[n-1], item) == 0 {
			sums[n-1].Messages += item.Messages
		} else {
			sums = append(sums, item)
		}
	}
	return sums
}

func isEmpty(item RetiredItem) bool { return item.Messages == 0 }

func ofAllNodes(found *fanout.Answers[[]RetiredItem]) (all []RetiredItem) {
	for _, node := range found.All {
		all = append(all, node.Value...)
	}
	return joined(all)
}

func (f *Feature) list(ctx context.Context, _ *struct{}) (*admin.Items[RetiredItem], error) {
	found, err := f.listing.Send(ctx, struct{}{}, "")
	if err != nil {
		return nil, err
	}
	return admin.ItemsOf(slices.DeleteFunc(ofAllNodes(found), isEmpty)), nil
}

func (f *Feature) delete(ctx context.Context, in *retiredName) (*struct{}, error) {
	admin.Note(ctx, slog.String("kind", in.Kind), slog.String("name", in.Name))
	found, err := f.deleting.Send(ctx, retired.Owner(*in), "")
	if err == nil && len(ofAllNodes(found)) == 0 {
		err = admin.NotFound("unknown_name", "nothing of this kind and name is retired")
	}
	return nil, err
}

// Preview returns how many messages some effects would remove on all nodes.
func (f *Feature) Preview(
	ctx context.Context, effects []retired.Effect,
) (all []adminapi.Removal, _ error) {
	if len(effects) == 0 {
		return nil, nil
	}
	found, err := f.counting.Send(ctx, effects, "")
	if err != nil {
		return nil, err
	}
	for i, e := range effects {
		sum := adminapi.Removal{Kind: e.Kind, Name: e.Name, Deleted: e.Trims, Unusable: e.Unusable}
		for _, node := range found.All {
			sum.Deleted += node.Value[i].Deleted
			sum.Retired += node.Value[i].Retired
		}
		if sum.Deleted+sum.Retired+sum.Unusable > 0 {
			all = append(all, sum)
		}
	}
	return all, nil
}

// countHere counts the messages of this node for each effect.
func (f *Feature) countHere(
	_ context.Context, effects []retired.Effect,
) ([]adminapi.Removal, error) {
	counts := make([]adminapi.Removal, len(effects))
	for i, e := range effects {
		for _, id := range e.Retires {
			if session, isHere := f.broker.Session(id, ""); isHere {
				counts[i].Retired += f.Messages(e.Kind, session)
			}
		}
	}
	return counts, nil
}

// Problems returns the messages that this node keeps, and those that it has deleted lately.
func (f *Feature) Problems(c *admin.Caller) (all []adminapi.Finding) {
	if c.Tenant != "" {
		return nil
	}
	kept, _ := f.List() // A store reports its own failure.
	for _, item := range slices.DeleteFunc(f.itemsOf(kept), isEmpty) {
		found := findingAbout(retired.Owner{Kind: item.Kind, Name: item.Name}, item.Messages)
		found.Subject = "retired"
		found.Text = fmt.Sprintf("no file defines it any more, and its messages are kept until "+
			"%s: define it again to get them back, or delete them with 'unio retired delete %s %s'",
			item.Until.Format(time.RFC3339), item.Kind, item.Name)
		all = append(all, found)
	}
	for _, loss := range f.Losses() {
		found := findingAbout(loss.Owner, loss.Messages)
		found.Subject, found.Since, found.Last = loss.ID, loss.At, loss.At
		found.Text = "its messages were deleted, because " + loss.Cause
		all = append(all, found)
	}
	return all
}

func findingAbout(o retired.Owner, messages int64) adminapi.Finding {
	found := adminapi.Finding{
		Kind: o.Kind, Name: o.Name, Severity: adminapi.SeverityWarning, Count: int(messages),
		Unit: adminapi.UnitMessages, Important: true,
	}
	if o.Kind == retired.Delayed {
		found.Kind = "settings"
	}
	return found
}
