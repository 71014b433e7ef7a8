package sharded

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// The methods that end in Here run on the node that has the data. v.get and v.change call getHere
// and writeHere on the owner of each key's shard, and retry while it has none. v.scan calls
// scanHere on all nodes.

// A Digest identifies a value. It is never 0.
type Digest uint64

// DigestOf returns the Digest of a value, which may be nil.
func DigestOf(data []byte) Digest {
	sum := sha256.Sum256(data)
	return Digest(binary.BigEndian.Uint64(sum[:]) | 1)
}

type read struct {
	Table, Key string
	Compare    bool `json:",omitempty"` // only the digest is wanted
}

type found struct {
	Data   []byte `json:",omitempty"`
	Digest Digest `json:",omitempty"`
}

// getHere answers reads from the store of this node, each with the value or only its digest.
func (v *Values) getHere(_ context.Context, reads []read) ([]found, error) {
	all := make([]found, len(reads))
	for i, r := range reads {
		data, err := state.Value{Store: v.broker.Store, Table: r.Table, Key: r.Key}.Load()
		if err != nil {
			return nil, err
		}
		all[i].Data = data
		if r.Compare {
			all[i] = found{Digest: DigestOf(data)}
		}
	}
	return all, nil
}

// Get returns the value of a key, or nil if it has none. Values are never empty.
func (v *Values) Get(ctx context.Context, table, key string) ([]byte, error) {
	all, err := v.GetAll(ctx, table, []string{key})
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// GetAll returns the values of several keys in their order, with nil for a key that has none.
func (v *Values) GetAll(ctx context.Context, table string, keys []string) ([][]byte, error) {
	return getAll(ctx, v, read{Table: table}, keys, func(f found) []byte { return f.Data })
}

// Digests returns the digests of the values of several keys, for a caller that only needs to know
// which have changed.
func (v *Values) Digests(ctx context.Context, table string, keys []string) ([]Digest, error) {
	return getAll(ctx, v, read{Table: table, Compare: true}, keys,
		func(f found) Digest { return f.Digest })
}

// getAll reads several keys, each with a request like template, and returns what extract takes from
// each answer.
func getAll[T any](
	ctx context.Context, v *Values, template read, keys []string, extract func(found) T,
) ([]T, error) {
	reads := make([]read, len(keys))
	for i, key := range keys {
		reads[i], reads[i].Key = template, key
	}
	answers, err := v.get.Send(ctx, reads...)
	all := make([]T, len(answers))
	for i, f := range answers {
		all[i] = extract(f)
	}
	return all, err
}

type write struct {
	store.Value        // without Data the key is deleted
	If          Digest `json:",omitempty"` // of the present value; only for a single write
}

// writeHere commits writes to the store of this node, and reports for each whether it was done. A
// conditional write comes alone. It is done only if the current value has the digest If, and it
// creates no new value while the disk or the memory is short.
func (v *Values) writeHere(ctx context.Context, writes []write) ([]bool, error) {
	if err := v.broker.Stalled(); err != nil { // The commit would wait for a full or hanging disk.
		return nil, err
	}
	if w := writes[0]; w.If != 0 {
		// The lock is held until the commit, so no other conditional write follows the same read.
		release, err := Enter(ctx, v.writeLocks[store.ShardOf(w.Key)])
		if err != nil {
			return nil, err
		}
		defer release()
		current, err := state.Value{Store: v.broker.Store, Table: w.Table, Key: w.Key}.Load()
		// If the value has the new data already, this is the retry of a write that was done.
		switch {
		case err != nil:
			return nil, err
		case DigestOf(current) != w.If && !bytes.Equal(current, w.Data):
			return []bool{false}, nil
		case len(current) == 0 && len(w.Data) > 0 && !v.broker.HasRoom():
			return nil, errors.New("the disk is full, or memory is short")
		}
	}
	return slices.Repeat([]bool{true}, len(writes)), state.Commit(v.broker.Store(),
		func(tx *store.Tx) error {
			for _, w := range writes {
				if len(w.Data) == 0 {
					tx.Delete(w.Table, w.Key)
				} else if err := tx.Put(w.Table, w.Key, w.Data); err != nil {
					return err
				}
			}
			return nil
		})
}

// Put returns when the values are durable. A value without Data is deleted. They are not written in
// one transaction.
func (v *Values) Put(ctx context.Context, values []store.Value) error {
	writes := make([]write, len(values))
	for i := range values {
		writes[i].Value = values[i]
	}
	_, err := v.change.Send(ctx, writes...)
	return err
}

// Update replaces a value by what change makes of it; nil means none. If another writer was faster,
// it calls change again with the new value. An error of change is returned.
func (v *Values) Update(
	ctx context.Context, table, key string, change func(old []byte) ([]byte, error),
) error {
	for {
		old, err := v.Get(ctx, table, key)
		if err != nil {
			return err
		}
		data, err := change(old)
		if err != nil || bytes.Equal(data, old) {
			return err
		}
		// The owner writes only if the value still has the digest of old.
		done, err := v.change.Send(ctx,
			write{store.Value{Table: table, Key: key, Data: data}, DigestOf(old)})
		if err != nil || done[0] {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

type span struct {
	store.Range
	Limit int
}

type page struct {
	Values []store.Value
	Shards store.ShardSet
}

// A Scanner returns the first values of a range, at most limit, in the order of their keys.
type Scanner func(ctx context.Context, r store.Range, limit int) ([]store.Value, error)

// ScanOwned returns the first values of a range, at most limit, from the shards of this node only.
func (v *Values) ScanOwned(ctx context.Context, r store.Range, limit int) ([]store.Value, error) {
	p, err := v.scanHere(ctx, span{r, limit})
	return p.Values, err
}

// scanHere returns the first values of a range in the shards that this node owns, and the set of
// those shards.
func (v *Values) scanHere(ctx context.Context, s span) (p page, _ error) {
	p.Shards = v.Owned()
	if p.Shards.Empty() {
		return p, nil
	}
	err := v.broker.Store().Scan(s.Range, func(key string, data []byte) bool {
		// The store also has replicas of the shards of other owners, which may lag behind.
		if p.Shards.Has(store.ShardOf(key)) {
			p.Values = append(p.Values, store.Value{Table: s.Table, Key: key, Data: data})
		}
		return len(p.Values) < s.Limit && ctx.Err() == nil
	})
	return p, errors.Join(err, ctx.Err())
}

// Scan returns the first values of a range, at most limit, from all nodes, in the order of their
// keys. It retries until the nodes that answer own all shards between them.
func (v *Values) Scan(ctx context.Context, r store.Range, limit int) ([]store.Value, error) {
	var all []store.Value
	err := v.retry(ctx, func(ctx context.Context) error {
		found, err := v.scan.Send(ctx, span{r, limit}, "")
		// A node that has not answered in time is no error yet, because it may own nothing.
		if found == nil || err != nil && len(found.Missing) == 0 {
			return err
		}
		var sets []store.ShardSet
		all = nil // The values of an earlier attempt are dropped.
		for _, a := range found.All {
			all, sets = append(all, a.Value.Values...), append(sets, a.Value.Shards)
		}
		if !Complete(sets...) {
			return fanout.ErrNoOwner
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b store.Value) int { return strings.Compare(a.Key, b.Key) })
	// Two nodes may both have answered for a shard that was moving.
	all = slices.CompactFunc(all, func(a, b store.Value) bool { return a.Key == b.Key })
	return all[:min(len(all), limit)], nil
}

// Each calls fn for the values of a range, page by page. If fn returns a key beyond its page, the
// next page begins after that key.
func (scan Scanner) Each(
	ctx context.Context, r store.Range, fn func([]store.Value) (skipTo string, _ error),
) error {
	for {
		some, err := scan(ctx, r, batchSize)
		if err != nil || len(some) == 0 {
			return err
		}
		// These are read first, because fn may change the page.
		last, n := some[len(some)-1].Key, len(some)
		skipTo, err := fn(some)
		if err != nil || n < batchSize { // A short page is the last one.
			return err
		}
		r.After = max(last, skipTo)
	}
}

// Delete deletes the values that a Scanner has returned.
func (v *Values) Delete(ctx context.Context, values []store.Value) error {
	for i := range values {
		values[i].Data = nil
	}
	return v.Put(ctx, values)
}
