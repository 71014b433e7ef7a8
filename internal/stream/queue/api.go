package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/mqtt"
)

// takeTime is how long one request retries or deletes dead letters.
const takeTime = fanout.Timeout - time.Second

// Whose says whose queues a request is about.
type Whose struct {
	Tenant string `query:"tenant" pattern:"^[a-z0-9-]{1,63}$" doc:"those of this tenant; none: the caller's own"`
}

func (o *Whose) owner() *Whose { return o }

// Named is the name of a queue in a path, and whose it is.
type Named struct {
	Whose
	Name string `path:"name" maxLength:"64"`
}

type newQueue struct {
	Named
	Body logspec.QueueDefinition
}

type oneQueue struct{ Body QueueStatus }

type queueList struct {
	Body struct {
		Items       []QueueStatus `json:"items" nullable:"false"`
		Unavailable string        `json:"unavailable,omitempty" doc:"why no queue can be created"`
	}
}

type queueLettersQuery struct {
	Named
	After uint64 `query:"after" doc:"last from the previous page"`
}

type queueLetters struct {
	Body struct {
		Items []QueueLetter `json:"items" nullable:"false" doc:"at most 20"`
		Last  uint64        `json:"last"`
	}
}

type someQueueLetters struct {
	Named
	ID uint64 `query:"id" doc:"only the dead letter with this id"`
}

type takenQueueLetters struct {
	Body struct {
		Count int `json:"count"`
	}
}

// lettersRequest is a question about dead letters. ID is the one to take, or to list after.
type lettersRequest struct {
	Queue string `json:"queue"`
	ID    uint64 `json:"id"`
	Retry bool   `json:"retry"`
}

// routes has the handlers.
type routes struct {
	*Queues
	statuses    *fanout.Request[string, []QueueStatus]
	listLetters *fanout.Request[lettersRequest, []QueueLetter]
	takeLetters *fanout.Request[lettersRequest, int]
	peeking     *fanout.Request[peekRequest, []PeekedMessage]
	purging     *fanout.Request[string, purged]
}

// Routes adds the operations on queues, and the questions between nodes.
func (s *Queues) Routes(a *admin.API, m *fanout.Nodes) {
	s.addQuestions(m)
	r := &routes{Queues: s}
	r.statuses = fanout.Add(m, "queue-statuses", r.statusesHere)
	r.listLetters = fanout.Add(m, "queue-letters", r.listLettersHere)
	r.takeLetters = fanout.Add(m, "queue-take-letters", r.takeLettersHere)
	r.peeking = fanout.Add(m, "queue-peek", r.peekHere)
	r.purging = fanout.Add(m, "queue-purge", r.purgeHere)
	const one, letters = "/queues/{name}", "/queues/{name}/dead-letters"
	op := func(method, path, name, summary string) huma.Operation {
		return admin.Describe(method, path, name, "Queues", summary)
	}
	addOwned(a, accounts.ReadClients, op(http.MethodGet, "/queues", "list-work-queues",
		"List queues, with their lengths and members"), r.list)
	addOwned(a, accounts.ReadClients, op(http.MethodGet, one, "get-work-queue",
		"Get a queue, with its length and members"), r.get)
	addOwned(a, accounts.WriteFlows, op(http.MethodPut, one, "set-work-queue",
		"Create a queue, or change one, which keeps its messages"), r.set)
	addOwned(a, accounts.WriteFlows, op(http.MethodDelete, one, "delete-work-queue",
		"Delete a queue with its messages and dead letters"), r.remove)
	addOwned(a, accounts.WriteFlows, op(http.MethodPost, one+"/preview", "preview-work-queue",
		"Count the messages that another definition would remove from a queue"), r.preview)
	addOwned(a, accounts.ReadPayloads, op(http.MethodGet, one+"/messages", "peek-work-queue",
		"Look at a queue's messages, oldest first, without taking them"), r.peek)
	addOwned(a, accounts.WriteFlows, op(http.MethodDelete, one+"/messages", "purge-work-queue",
		"Delete the messages of a queue that no member has"), r.purge)
	addOwned(a, accounts.ReadPayloads, op(http.MethodGet, letters, "list-work-queue-dead-letters",
		"List a queue's dead letters, oldest first"), r.letters)
	addOwned(a, accounts.ActOnClients, op(http.MethodPost, letters+"/retry",
		"retry-work-queue-dead-letters", "Put a queue's dead letters at its end"), r.taker(true))
	addOwned(a, accounts.ActOnClients, op(http.MethodDelete, letters,
		"purge-work-queue-dead-letters", "Delete a queue's dead letters"), r.taker(false))
}

// addOwned adds an operation that tenants may use. Its handler gets the tenant in the input.
func addOwned[I, O any, P interface {
	*I
	owner() *Whose
}](
	a *admin.API, scope accounts.Scope, op huma.Operation, h func(context.Context, *I) (*O, error),
) {
	admin.Add(a, scope, admin.ForTenants(op), func(ctx context.Context, in *I) (*O, error) {
		whose := P(in).owner()
		tenant, err := admin.Within(ctx, whose.Tenant, "query.tenant")
		if err != nil {
			return nil, err
		}
		whose.Tenant = tenant
		if tenant != "" {
			admin.Note(ctx, slog.String("tenant", tenant))
		}
		return h(ctx, in)
	})
}

func (r *routes) find(in *Named) (*catalog.Queue, error) {
	q := r.catalog.Queue(in.Tenant, in.Name)
	if q == nil {
		return nil, catalog.Problem(catalog.ErrUnknown)
	}
	return q, nil
}

// notRun is the problem of a queue that no node runs. In an answer to another node it marks the
// status of a former owner, which has only counters.
const notRun = "no node runs it at the moment"

func (r *routes) statusesHere(_ context.Context, tenant string) (all []QueueStatus, _ error) {
	for _, q := range r.allHere(r.catalog.QueuesOf(tenant)) {
		if q.hasMoved {
			q.Problem = notRun
		}
		all = append(all, q.QueueStatus)
	}
	return all, nil
}

// statusOf returns the status of some queues of a tenant, with the counters of all nodes.
func (r *routes) statusOf(
	ctx context.Context, tenant string, queues []*catalog.Queue,
) ([]QueueStatus, error) {
	all := make([]QueueStatus, 0, len(queues))
	if len(queues) == 0 {
		return all, nil
	}
	answers, err := r.statuses.Send(ctx, tenant, "")
	if err != nil {
		return nil, err
	}
	running := make(map[string]QueueStatus)
	for _, answer := range answers.All {
		for _, status := range answer.Value {
			other := running[status.Name]
			if status.Problem != notRun {
				status.Node = answer.Node
			} else if other.Name != "" {
				status, other = other, status
			}
			status.addCounters(&other)
			running[status.Name] = status
		}
	}
	for _, q := range queues {
		status, ok := running[q.Name]
		if !ok {
			status = describe(q)
			status.Problem = notRun
		}
		all = append(all, status)
	}
	return all, nil
}

func (r *routes) list(ctx context.Context, in *Whose) (*queueList, error) {
	var tenant *broker.Tenant
	if in.Tenant != "" {
		held, release, err := r.catalog.Tenants.Hold(ctx, in.Tenant)
		if err != nil {
			return nil, catalog.Problem(err)
		}
		defer release()
		tenant = held
	}
	out := new(queueList)
	if err := r.catalog.Unavailable(tenant); err != nil {
		out.Body.Unavailable = err.Error()
	}
	items, err := r.statusOf(ctx, in.Tenant, r.catalog.QueuesOf(in.Tenant))
	out.Body.Items = items
	return out, err
}

func (r *routes) get(ctx context.Context, in *Named) (*oneQueue, error) {
	q, err := r.find(in)
	if err != nil {
		return nil, err
	}
	all, err := r.statusOf(ctx, in.Tenant, []*catalog.Queue{q})
	if err != nil {
		return nil, err
	}
	return &oneQueue{all[0]}, nil
}

func (r *routes) set(ctx context.Context, in *newQueue) (*struct{}, error) {
	admin.Note(ctx, slog.String("name", in.Name), slog.String("filter", in.Body.Filter))
	if err := r.catalog.SetQueue(ctx, in.Tenant, in.Name, in.Body); err != nil {
		return nil, catalog.Problem(err)
	}
	if q := r.catalog.Queue(in.Tenant, in.Name); q != nil {
		if err := r.logs.Await(ctx, q.Log); err != nil {
			return nil, admin.NewProblem(http.StatusServiceUnavailable, "unavailable",
				"the queue is saved, but does not take messages yet: "+err.Error())
		}
	}
	return nil, nil
}

type queuePreview struct {
	Body struct {
		Removes int64 `json:"removes" doc:"for a large queue it is an estimate"`
	}
}

func (r *routes) preview(ctx context.Context, in *newQueue) (*queuePreview, error) {
	q, err := r.find(&in.Named)
	if err != nil {
		return nil, err
	}
	if wrong := in.Body.Complete(); len(wrong) > 0 {
		return nil, catalog.Problem(wrong[0])
	}
	maxAge, _ := in.Body.MaxAge.Duration() // Complete has checked it.
	out := new(queuePreview)
	out.Body.Removes, err = r.wouldRemove(ctx, q, maxAge)
	return out, err
}

func (r *routes) remove(ctx context.Context, in *Named) (*struct{}, error) {
	admin.Note(ctx, slog.String("name", in.Name))
	return nil, catalog.Problem(r.catalog.DeleteQueue(ctx, in.Tenant, in.Name))
}

func (r *routes) listLettersHere(_ context.Context, in lettersRequest) ([]QueueLetter, error) {
	letters := lookUp(r.Queues, r.deadLetters, in.Queue)
	if letters == nil {
		return nil, errNotOpen
	}
	all, err := letters.list(in.ID)
	if err != nil {
		return nil, admin.NewProblem(http.StatusInternalServerError, "unreadable",
			"the dead letters cannot be read: "+err.Error())
	}
	return all, nil
}

func (r *routes) letters(ctx context.Context, in *queueLettersQuery) (*queueLetters, error) {
	q, err := r.find(&in.Named)
	if err != nil {
		return nil, err
	}
	request := lettersRequest{Queue: q.Key(), ID: in.After}
	all, err := askOwner(ctx, q, r.listLetters, request)
	if err != nil {
		return nil, err
	}
	out := new(queueLetters)
	out.Body.Items, out.Body.Last = all, in.After
	if len(all) > 0 {
		out.Body.Last = all[len(all)-1].ID
	}
	return out, nil
}

func (r *routes) takeLettersHere(ctx context.Context, in lettersRequest) (int, error) {
	letters := lookUp(r.Queues, r.deadLetters, in.Queue)
	if letters == nil || lookUp(r.Queues, r.dispatchers, in.Queue) == nil {
		return 0, errNotOpen
	}
	ctx, cancel := context.WithTimeout(ctx, takeTime)
	defer cancel()
	count, err := letters.take(ctx, in.ID, in.Retry)
	if errors.Is(err, mqtt.QuotaExceeded) {
		return count, admin.NewProblem(http.StatusConflict, "queue_full", fmt.Sprintf(
			"the queue or the disk is full, so only %d dead letters were retried", count))
	}
	return count, err
}

// taker returns the handler that retries dead letters, or the one that deletes them.
func (r *routes) taker(
	retry bool,
) func(context.Context, *someQueueLetters) (*takenQueueLetters, error) {
	return func(ctx context.Context, in *someQueueLetters) (*takenQueueLetters, error) {
		q, err := r.find(&in.Named)
		if err != nil {
			return nil, err
		}
		request := lettersRequest{Queue: q.Key(), ID: in.ID, Retry: retry}
		count, err := askOwner(ctx, q, r.takeLetters, request)
		admin.Note(ctx, slog.String("name", in.Name), slog.Int("count", count))
		out := new(takenQueueLetters)
		out.Body.Count = count
		return out, err
	}
}
