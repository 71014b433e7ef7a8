package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// In a cluster, a job on clients has a part on each machine, for the clients that are there. The ID
// of the whole job consists of those of its parts, and so does the token of its preview. So every
// machine can tell how far the job is, and none of them must remember it.

// jobParts has the questions about the parts.
type jobParts struct {
	preview *fanout.Request[ClientSelection, *Preview]
	begin   *fanout.Request[clientOrder, *Job]
	list    *fanout.Request[struct{}, []Job]
	get     *fanout.Request[string, *Job]
	cancel  *fanout.Request[jobKind, *struct{}]
}

// clientOrder begins a part.
type clientOrder struct {
	Selection ClientSelection
	Approval  Approval
}

// jobKind is a job that must be of a kind.
type jobKind struct{ ID, Kind string }

// portion is what a machine has said in a preview.
type portion struct {
	Token string `json:"t"`
	Count int    `json:"n"`
}

// unknownJob is the code of the error for a job that this machine does not have.
const unknownJob = "unknown_job"

// mostParts bounds the parts of a job that somebody asks for.
const mostParts = 200

func (b *bulkOps) addParts() {
	b.parts = jobParts{
		preview: fanout.Add(b.Nodes, "preview-clients",
			func(ctx context.Context, c ClientSelection) (*Preview, error) {
				work, err := b.clients(ctx, c)
				return b.preview(ctx, work, err)
			}),
		begin: fanout.Add(b.Nodes, "begin-job", b.beginPart),
		list: fanout.Add(b.Nodes, "list-jobs",
			func(context.Context, struct{}) (all []Job, _ error) {
				for _, s := range b.runner.Jobs() {
					all = append(all, jobOf(s))
				}
				return all, nil
			}),
		get: fanout.Add(b.Nodes, "get-job", func(_ context.Context, id string) (*Job, error) {
			s, ok := b.runner.Job(id)
			if !ok {
				return nil, errNoJob()
			}
			return new(jobOf(s)), nil
		}),
		cancel: fanout.Add(b.Nodes, "cancel-job",
			func(_ context.Context, j jobKind) (*struct{}, error) {
				s, ok := b.runner.Job(j.ID)
				if !ok || !strings.HasPrefix(s.Kind, j.Kind) {
					return nil, errNoJob()
				}
				b.runner.Cancel(j.ID)
				return nil, nil
			}),
	}
}

func errNoJob() error { return admin.NotFound(unknownJob, "there is no such job") }

// beginPart begins the part of a job on this machine. A part that does not begin says why as a job,
// because the others may have begun.
func (b *bulkOps) beginPart(ctx context.Context, o clientOrder) (*Job, error) {
	work, err := b.clients(ctx, o.Selection)
	j, err := b.start(ctx, work, err, o.Approval)
	if p, refused := errors.AsType[*admin.Problem](err); refused && len(b.Nodes.Peers()) > 0 {
		now := time.Now().UTC()
		return &Job{
			State: string(bulk.Stopped), Error: p.Detail, Errors: []JobFailure{},
			Began: now, Ended: now,
		}, nil
	}
	return j, err
}

// previewClients says which clients of all machines a job would be about.
func (b *bulkOps) previewClients(ctx context.Context, in *clientPreview) (*previewAnswer, error) {
	found, err := b.parts.preview.Send(ctx, in.Body, in.Body.Node)
	if err != nil {
		return nil, err
	}
	out, portions := &previewAnswer{}, map[string]portion{}
	p := &out.Body
	p.Examples, p.Missing = []string{}, found.Missing
	for _, a := range found.All {
		if a.Node == "" {
			return &previewAnswer{*a.Value}, nil
		}
		portions[a.Node] = portion{a.Value.Token, a.Value.Count}
		p.Count += a.Value.Count
		p.Examples = append(p.Examples, a.Value.Examples...)
		if p.Expires.IsZero() || a.Value.Expires.Before(p.Expires) {
			p.Expires = a.Value.Expires
		}
	}
	p.Examples = p.Examples[:min(len(p.Examples), bulk.MaxExamples)]
	text, err := json.Marshal(portions)
	p.Token = base64.RawURLEncoding.EncodeToString(text)
	return out, err
}

// beginClients begins a job on the clients of all machines.
func (b *bulkOps) beginClients(ctx context.Context, in *clientApproval) (*jobAnswer, error) {
	o := clientOrder{in.Body.ClientSelection, in.Body.Approval}
	if len(b.Nodes.Peers()) == 0 {
		j, err := b.beginPart(ctx, o)
		if err != nil {
			return nil, err
		}
		return &jobAnswer{*j}, nil
	}
	portions, total := map[string]portion{}, 0
	text, err := base64.RawURLEncoding.DecodeString(o.Approval.Token)
	if err != nil || json.Unmarshal(text, &portions) != nil || len(portions) == 0 {
		return nil, jobProblem(bulk.ErrToken)
	}
	for _, p := range portions {
		total += p.Count
	}
	orders := map[string]clientOrder{}
	for node, p := range portions {
		if p.Count == 0 && total > 0 {
			continue
		}
		part := clientOrder{o.Selection, Approval{Token: p.Token}}
		if all := o.Approval.PerSecond; all > 0 {
			part.Approval.PerSecond = shareOfPace(all, p.Count, total)
		}
		orders[node] = part
	}
	begun, err := b.parts.begin.SendEach(ctx, orders)
	if err != nil {
		return nil, err
	}
	var parts []Job
	for _, a := range begun.All {
		parts = append(parts, *a.Value)
	}
	for _, name := range begun.Missing {
		parts = append(parts, lostPart(name))
	}
	if len(parts) == 0 {
		return nil, jobProblem(bulk.ErrToken) // its machines are not in the cluster any more
	}
	return &jobAnswer{joinJobs(parts)}, nil
}

// lostPart is the part of a job on a machine that does not answer.
func lostPart(machine string) Job {
	return Job{
		State: string(bulk.Stopped),
		Error: "node " + machine + " did not report on its part of the job",
	}
}

// joinJobs makes one job of its parts.
func joinJobs(parts []Job) Job {
	var ids []string
	out := Job{State: string(bulk.Done), Errors: []JobFailure{}}
	for _, j := range parts {
		if j.ID != "" {
			ids = append(ids, j.ID)
			out.Kind, out.What, out.By = j.Kind, j.What, j.By
		}
		out.Total, out.Done = out.Total+j.Total, out.Done+j.Done
		out.Skipped, out.Failed = out.Skipped+j.Skipped, out.Failed+j.Failed
		out.PerSecond += j.PerSecond
		out.Errors = append(out.Errors, j.Errors...)
		if out.Error == "" {
			out.Error = j.Error
		}
		if !j.Began.IsZero() && (out.Began.IsZero() || j.Began.Before(out.Began)) {
			out.Began = j.Began
		}
		if j.Ended.After(out.Ended) {
			out.Ended = j.Ended
		}
		if worse(j.State, out.State) {
			out.State = j.State
		}
	}
	if out.State == string(bulk.Running) {
		out.Ended = time.Time{}
	}
	out.ID = strings.Join(ids, ".")
	out.Errors = out.Errors[:min(len(out.Errors), bulk.MaxExamples)]
	return out
}

// worse reports whether the state of a part says more about the whole job than another one.
func worse(state, than string) bool {
	order := map[string]int{
		string(bulk.Done): 0, string(bulk.Cancelled): 1, string(bulk.Stopped): 2,
		string(bulk.Running): 3,
	}
	return order[state] > order[than]
}

// job returns a job with its progress.
func (b *bulkOps) job(ctx context.Context, in *textID) (*jobAnswer, error) {
	var parts []Job
	var missing error
	err := eachPart(in.ID, func(id string) error {
		j, _, err := b.parts.get.Find(ctx, id, unknownJob)
		if err != nil {
			missing = err
			return nil
		}
		parts = append(parts, *j)
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case len(parts) == 0:
		return nil, missing
	case missing != nil:
		parts = append(parts, lostPart("that has had a part"))
	}
	if len(parts) == 1 {
		return &jobAnswer{parts[0]}, nil
	}
	return &jobAnswer{joinJobs(parts)}, nil
}

// eachPart calls fn for the ID of each part of a job, until there is an error.
func eachPart(id string, fn func(string) error) error {
	if strings.Count(id, ".") >= mostParts {
		return errNoJob()
	}
	for part := range strings.SplitSeq(id, ".") {
		if err := fn(part); err != nil {
			return err
		}
	}
	return nil
}

// cancelJob returns the handler that cancels jobs of one kind.
func (b *bulkOps) cancelJob(kind string) func(context.Context, *textID) (*struct{}, error) {
	return func(ctx context.Context, in *textID) (*struct{}, error) {
		admin.Note(ctx, slog.String("job", in.ID))
		return nil, eachPart(in.ID, func(id string) error {
			_, _, err := b.parts.cancel.Find(ctx, jobKind{id, kind}, unknownJob)
			return err
		})
	}
}

// listJobs returns the jobs of all machines, each part apart.
func (b *bulkOps) listJobs(ctx context.Context, in *pernode.Where) (*admin.Items[Job], error) {
	found, err := b.parts.list.Send(ctx, struct{}{}, in.Node)
	if err != nil {
		return nil, err
	}
	return pernode.Merge(found, func(j *Job, node string) { j.Node = node }), nil
}

// shareOfPace returns how many clients a node may handle in a second, if it has count of the total
// clients of a job. The result is at least 1.
func shareOfPace(perSecond, count, total int) int {
	share := int64(perSecond) * int64(count) / int64(max(total, 1))
	return max(int(share), 1)
}
