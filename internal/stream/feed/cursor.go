package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
)

// cursorVersion is that of storedCursor in JSON.
const cursorVersion format.Version = 1

// storedCursor is what a session stores of a subscription.
type storedCursor struct {
	stream.Cursor
	// Offset is the stream-offset with which the subscription has begun. "" stands for latest.
	Offset string `json:"offset,omitempty"`
	// Prologue is what the subscription reads before it goes on at the Cursor, or nil.
	Prologue *storedPrologue `json:"prologue,omitempty"`
}

// unknownOffset is that of a subscription from before its stream existed.
const unknownOffset = "?"

// continues is broker.Feed.Continues. Most clients repeat their SUBSCRIBE after each connect, so
// only another offset begins anew.
func (r *request) continues(stored []byte) bool {
	var cursor storedCursor
	const latest = "latest"
	if cursorVersion.Unmarshal(stored, &cursor) != nil {
		return false
	}
	if cursor.Offset == unknownOffset { // It cannot have named a message of that stream.
		return len(r.start.After) == 0
	}
	return cmp.Or(cursor.Offset, latest) == r.offset
}

var (
	errDeleted = refusal("the stream was deleted, and the subscription has ended")
	errLost    = refusal("the position in the stream is lost, and the subscription has ended")
	// errUnknownHere is for a stream that is retired, or newer than this node's catalog.
	errUnknownHere = errors.New("this node does not know the stream yet")
)

// withCode gives an error of package stream its reason code.
func withCode(err error) error {
	switch {
	case errors.Is(err, stream.ErrDeleted):
		return errDeleted
	case errors.Is(err, stream.ErrInvalid):
		return refusal("%v", err)
	case errors.Is(err, stream.ErrUnavailable): // The rest of its text may name nodes.
		return fmt.Errorf("%w: %w", stream.ErrUnavailable, mqtt.UnspecifiedError)
	}
	return err
}

// resume returns a reader that continues at a stored cursor.
func (r *request) resume(ctx context.Context, stored []byte) (*reader, error) {
	var cursor storedCursor
	err := cursorVersion.Unmarshal(stored, &cursor)
	if errors.Is(err, format.ErrNewer) {
		return nil, err
	}
	if err != nil {
		return nil, errLost
	}
	st, err := r.streamWithKey(ctx, cursor.Stream)
	if err != nil {
		return nil, err
	}
	if r.isMissing || r.stream != nil && r.stream.Key() != st.Key() {
		return nil, errUnknownHere // It has come after the rights were checked.
	}
	if r.stream == nil {
		r.stream = st
	}
	if r.stream.Definition.Keep == 0 { // The stream has been a history, and keeps all messages now.
		r.selection.PerTopic = 0
	}
	r.offset = cursor.Offset
	from, err := r.streams.Resume(r.stream, r.selection, cursor.Cursor)
	return &reader{request: r, prologue: r.resumePrologue(cursor.Prologue), from: from}, err
}

// streamWithKey returns the stream of the client's tenant that has a key.
func (r *request) streamWithKey(ctx context.Context, key string) (*catalog.Stream, error) {
	all := r.streams.Catalog
	if st := all.StreamWithKey(r.client.TenantName(), key); st != nil {
		return st, nil
	}
	log := catalog.StreamIDs + key + "/"
	owner, _ := catalog.OwnerOf(log)
	isOfFile := owner.Generation == 0
	switch {
	case isOfFile && r.streams.MayReturn(ctx, key):
		r.awaitStream(ctx, key)
		return nil, errUnknownHere
	case !isOfFile && all.Clustered() && !all.Obsolete()(log):
		return nil, errUnknownHere
	}
	return nil, errDeleted
}

// returnPoll is how often a reader looks whether its retired stream is back.
const returnPoll = 250 * time.Millisecond

// awaitStream waits until this node has the stream with a key, or until ctx ends.
func (r *request) awaitStream(ctx context.Context, key string) {
	clock.Poll(ctx, returnPoll, func() bool {
		return r.streams.Catalog.StreamWithKey(r.client.TenantName(), key) != nil
	})
}
