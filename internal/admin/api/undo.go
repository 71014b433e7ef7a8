package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// unknownDeletion is the code of the error for a deletion that this node does not keep.
const unknownDeletion = "unknown_deletion"

func (b *bulkOps) mountUndo(a *admin.API) {
	const tag = "Bulk actions"
	list := fanout.Add(b.Nodes, "list-deletions", b.deletionsHere)
	undo := fanout.Add(b.Nodes, "undo-deletion", b.undoHere)
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/retained/deletions",
		"list-deletions", tag, "List deletions of retained messages that can be undone"),
		func(ctx context.Context, _ *struct{}) (*admin.Items[Deletion], error) {
			found, err := list.Send(ctx, struct{}{}, "")
			if err != nil {
				return nil, err
			}
			all := pernode.Merge(found, func(*Deletion, string) {})
			slices.SortStableFunc(all.Body.Items,
				func(a, b Deletion) int { return b.At.Compare(a.At) })
			return all, nil
		})
	admin.Add(a, accounts.WriteRetained, admin.Describe(http.MethodPost,
		"/retained/deletions/{id}/undo", "undo-deletion", tag,
		"Restore deleted messages, except on topics that have a newer one"),
		func(ctx context.Context, in *textID) (*jobAnswer, error) {
			admin.Note(ctx, slog.String("deletion", in.ID))
			j, _, err := undo.Find(ctx, in.ID, unknownDeletion)
			return &jobAnswer{j}, err
		})
}

func (b *bulkOps) deletionsHere(context.Context, struct{}) (all []Deletion, _ error) {
	records, err := b.undo.Records()
	for _, r := range records {
		all = append(all, Deletion{
			r.ID, r.What, r.By, r.At.UTC(), r.Expires.UTC(), r.Messages, r.Bytes,
		})
	}
	return all, err
}

func (b *bulkOps) undoHere(ctx context.Context, id string) (Job, error) {
	work, err := b.undo.Restore(id, admin.CallerOf(ctx).Name)
	if err != nil {
		return Job{}, jobProblem(err)
	}
	s, err := b.runner.Run(ctx, work, 0)
	return jobOf(s), jobProblem(err)
}
