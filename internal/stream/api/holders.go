package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
)

const (
	// stepTime is how long the owner of a log works on one step of an erasure.
	stepTime = 500 * time.Millisecond
	// ownerRetry is the pause between the attempts to reach an owner during a failover.
	ownerRetry = 100 * time.Millisecond
)

// A holder keeps messages that an erasure must examine. It is the log of a stream, or the record of
// a deletion of retained messages. The owner of the shard of its ID has it.
type holder struct {
	ID string `json:"id"`
	// Deleted is the filter of a deletion. It is empty for a log.
	Deleted string `json:"deleted,omitempty"`
}

// holdings are the holders in the shards of one node.
type holdings struct {
	Shards  store.ShardSet `json:"shards"`
	Holders []holder       `json:"holders"`
}

// describe names a holder for a request that is about a tenant, or about "".
func (h holder) describe(tenant string) ErasureHolder {
	owner, isLog := catalog.OwnerOf(h.ID)
	switch {
	case !isLog:
		return ErasureHolder{Kind: "undo", Name: h.ID}
	case owner.Tenant == tenant:
		return ErasureHolder{Kind: "stream", Name: owner.Name}
	}
	return ErasureHolder{Kind: "stream", Name: catalog.Qualified(owner.Tenant, owner.Name)}
}

// concerns reports whether a holder may have messages of a filter that the operator of a tenant, or
// of "", may erase. The present filters of a stream do not tell, because it may have had others.
func (h holder) concerns(filter, caller string) bool {
	owner, isLog := catalog.OwnerOf(h.ID)
	switch {
	case !isLog:
		return h.Deleted == "" || filters.Overlaps(h.Deleted, filter)
	case caller != "":
		return owner.Tenant == caller
	}
	return owner.Tenant == "" || filters.Overlaps(broker.TenantPrefix(owner.Tenant)+"#", filter)
}

// holdingsHere is the only request of an erasure that every node gets. So it also erases what the
// node keeps in memory for the console.
func (e *eraser) holdingsHere(_ context.Context, erasure stream.Erasure) (holdings, error) {
	if !erasure.IsPreview {
		e.EraseLastValues(erasure.MountedFilter())
	}
	owned, changes := e.Catalog.Broker.Shards()
	logs, err := e.LogsHere()
	if err != nil {
		return holdings{}, err
	}
	deletions, err := e.Deletions().Records()
	if err != nil {
		return holdings{}, err
	}
	if _, now := e.Catalog.Broker.Shards(); now != changes {
		return holdings{}, nil // The sender misses the shards, and asks again.
	}
	all := holdings{Shards: owned}
	for _, id := range logs {
		all.Holders = append(all.Holders, holder{ID: id})
	}
	for _, d := range deletions {
		all.Holders = append(all.Holders, holder{ID: d.ID, Deleted: d.What})
	}
	return all, nil
}

// holdersOf returns the holders that an erasure concerns, in the order of their IDs. It fails
// unless the owners of all shards have answered.
func (e *eraser) holdersOf(ctx context.Context, erasure *stream.Erasure) ([]holder, error) {
	filter, caller := erasure.MountedFilter(), admin.TenantOf(ctx)
	for began := time.Now(); ; {
		found, err := e.list.Send(ctx, *erasure, "")
		if err != nil {
			return nil, err
		}
		var shards store.ShardSet
		var all []holder
		for _, st := range e.Catalog.Streams() { // A new owner may not have loaded its logs yet.
			for _, id := range st.Logs {
				all = append(all, holder{ID: id})
			}
		}
		for _, node := range found.All {
			all = append(all, node.Value.Holders...)
			for shard := range node.Value.Shards.All {
				shards.Add(shard)
			}
		}
		if shards == store.AllShards {
			all = slices.DeleteFunc(all, func(h holder) bool { return !h.concerns(filter, caller) })
			slices.SortFunc(all, func(a, b holder) int { return strings.Compare(a.ID, b.ID) })
			return slices.Compact(all), nil
		}
		if time.Since(began) > fanout.Timeout || !clock.Sleep(ctx, ownerRetry) {
			return nil, admin.NewProblem(http.StatusServiceUnavailable, "stream_unavailable",
				"a part of the store has no owner that responds: see Problems, and try again")
		}
	}
}

// stepRequest asks the owner of a holder for one step of an erasure.
type stepRequest struct {
	Holder  holder          `json:"holder"`
	Erasure stream.Erasure  `json:"erasure"`
	From    stream.Progress `json:"from"`
	// Payer is the tenant that is charged for the CPU time, or empty.
	Payer string `json:"payer,omitempty"`
	// isCharged says that the goroutine which asks is charged already. It stays on this node.
	isCharged bool
}

// stepAnswer has the error beside the result, because a step may fail after it has erased messages.
type stepAnswer struct {
	stream.Erased
	Error string `json:"error,omitempty"`
}

// askOwner has the owner of a holder do one step. It retries for fanout.Timeout.
func (e *eraser) askOwner(ctx context.Context, q stepRequest) (stream.Erased, error) {
	q.isCharged = true
	for began := time.Now(); ; {
		a, err := e.step.SendToOwner(ctx, q.Holder.ID, q)
		switch {
		case err == nil && (a.Error == "" || a.Messages > 0): // The next step meets the error, too.
			return a.Erased, nil
		case err == nil:
			err = errors.New(a.Error)
		}
		if time.Since(began) > fanout.Timeout || !clock.Sleep(ctx, ownerRetry) {
			if q.Payer != "" { // The cause may name a node or a folder.
				err = errors.New("it is not available now")
			}
			return stream.Erased{}, fmt.Errorf("%w: see Problems, and try again", err)
		}
	}
}

func (e *eraser) stepHere(ctx context.Context, q stepRequest) (a stepAnswer, _ error) {
	if err := e.Budgets.AwaitBudget(ctx, q.Payer); err != nil {
		return a, err
	}
	if !q.isCharged {
		defer e.Budgets.BeginWaitingWork(q.Payer).End()
	}
	var err error
	if _, isLog := catalog.OwnerOf(q.Holder.ID); isLog {
		a.Erased, err = e.Erase(ctx, q.Holder.ID, q.Erasure, q.From, min(stepTime, e.pageTime))
	} else {
		a.Erased, err = e.eraseCopies(&q)
	}
	if err != nil {
		a.Error = err.Error()
	}
	return a, nil
}

// eraseCopies does one step in the record of a deletion, whose Progress counts its parts.
func (e *eraser) eraseCopies(q *stepRequest) (out stream.Erased, _ error) {
	if err := e.Catalog.Broker.Stalled(); err != nil && !q.Erasure.IsPreview {
		return out, err
	}
	part := int(min(q.From.After, math.MaxInt32))
	topics, parts, err := e.Deletions().
		Erase(q.Holder.ID, part, q.Erasure.Matcher(), q.Erasure.IsPreview)
	if err != nil {
		return out, err
	}
	for _, name := range topics {
		out.Add(name)
	}
	out.Progress = stream.Progress{After: uint64(part) + 1, UpTo: uint64(parts)}
	return out, nil
}
