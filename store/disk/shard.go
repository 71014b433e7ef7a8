package disk

import (
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// shard is what the store knows of a shard without reading the disk. After the start, only the
// committer uses it.
type shard struct {
	byKey   map[string]*session
	byRef   map[store.Ref]*session
	sources map[uint64]uint64 // the highest number of each source: see store.Once
	state   shardState
	changed bool // the group that is being written has changed the state
}

// shardState is what a shard has on the disk about itself.
type shardState struct {
	counter uint64 // the last number of a session, a body or a parcel
	// An epoch begins when the shard gets an owner: a process that started or, in a cluster, that
	// was chosen. Connections of earlier epochs have ended.
	epoch uint64
	since time.Time // when the epoch began
	// in a cluster: the last entry of the log that was applied, and the last proposal of the epoch
	index, proposal uint64
}

func (st *shardState) append(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, st.counter), st.epoch)
	b = wire.AppendTime(b, st.since)
	return binary.AppendUvarint(binary.AppendUvarint(b, st.index), st.proposal)
}

// decodeState decodes the state of a shard. Those that were imported have only a counter.
func decodeState(p []byte) (shardState, error) {
	d := wire.Decoder{P: p}
	st := shardState{counter: d.Uint()}
	if len(d.P) > 0 {
		st.epoch, st.since, st.index, st.proposal = d.Uint(), d.Time(), d.Uint(), d.Uint()
	}
	return st, d.Err()
}

// readState returns the state of a shard. One that was never used has the zero value.
func readState(from pebble.Reader, n byte) (shardState, error) {
	value, err := get(from, stateKey(n))
	if err != nil || value == nil {
		return shardState{}, err
	}
	return decodeState(value)
}

func (sh *shard) add(sess *session) { sh.byKey[sess.key], sh.byRef[sess.ref] = sess, sess }

func (sh *shard) remove(sess *session) {
	delete(sh.byRef, sess.ref)
	if sh.byKey[sess.key] == sess {
		delete(sh.byKey, sess.key)
	}
}

// loadAll reads all shards, as many at once as there are processors.
func (m *machine) loadAll(r *store.Recovery) error {
	var (
		next   atomic.Int32
		failed atomic.Bool
		all    sync.WaitGroup
	)
	errs := make([]error, runtime.GOMAXPROCS(0))
	for i := range errs {
		all.Go(func() {
			for !failed.Load() {
				n := int(next.Add(1)) - 1
				if n >= store.Shards {
					return
				}
				errs[i] = m.loadShard(byte(n), r)
				if errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// loadShard reads the sessions of a shard, with their subscriptions, and its retained messages.
func (m *machine) loadShard(n byte, r *store.Recovery) error {
	sh := &m.shards[n]
	sh.byKey, sh.byRef = make(map[string]*session), make(map[store.Ref]*session)
	if sh.state.counter > 0 {
		if !m.isReplicated { // this process is the owner, and begins a new epoch
			sh.state.epoch, sh.state.since = sh.state.epoch+1, r.Now
		}
		if err := m.loadSessions(n, r); err != nil {
			return err
		}
	}
	if err := m.loadSources(n); err != nil {
		return err
	}
	return errors.Join(feedRetained(m.db, n, r), feedParcels(m.db, n, r))
}

// feedParcels gives what the outbox of a shard has to the Recovery.
func feedParcels(db *pebble.DB, n byte, r *store.Recovery) error {
	if r.Parcel == nil {
		return nil
	}
	return eachOf(db, n, kindParcel, func(key, value []byte) error {
		if len(key) != headSize+8 {
			return wire.ErrMalformed
		}
		return r.Parcel(n, binary.BigEndian.Uint64(key[headSize:]), slices.Clone(value))
	})
}

// feedRetained gives the retained messages of a shard to the Recovery.
func feedRetained(db *pebble.DB, n byte, r *store.Recovery) error {
	if r.Retained == nil {
		return nil
	}
	return eachOf(db, n, kindRetained, func(_, value []byte) error {
		m, err := wire.DecodeMessage(value)
		if err != nil {
			return err
		}
		return r.Retained(m)
	})
}

// loadSources reads what store.Once has seen.
func (m *machine) loadSources(n byte) error {
	sh := &m.shards[n]
	return eachOf(m.db, n, kindSource, func(key, value []byte) error {
		if len(key) != headSize+8 {
			return wire.ErrMalformed
		}
		if sh.sources == nil {
			sh.sources = make(map[uint64]uint64)
		}
		d := wire.Decoder{P: value}
		sh.sources[binary.BigEndian.Uint64(key[headSize:])] = d.Uint()
		return d.Err()
	})
}

func (m *machine) loadSessions(n byte, r *store.Recovery) error {
	sh := &m.shards[n]
	sessions, err := newShardCursor(m.db, n, kindSession)
	if err != nil {
		return err
	}
	subscriptions, err := newShardCursor(m.db, n, kindSubscription)
	if err != nil {
		return errors.Join(err, sessions.close())
	}
	received, err := newShardCursor(m.db, n, kindReceived)
	if err != nil {
		return errors.Join(err, sessions.close(), subscriptions.close())
	}
	err = sessions.each(func(key, value []byte) error {
		sess, err := decodeSession(refOf(key), value)
		if err != nil {
			return err
		}
		sess.mayHaveKeys = true
		if sess.attached && sess.epoch < sh.state.epoch {
			sess.abandon(sh.state.since)
		}
		sh.add(sess)
		if err := received.of(sess.ref, sess.restoreReceived); err != nil {
			return err
		}
		if r.Session == nil {
			return nil
		}
		out := sess.kept()
		if err := subscriptions.restore(&out); err != nil {
			return err
		}
		return r.Session(out)
	})
	return errors.Join(err, subscriptions.close(), received.close())
}

// restore reads the subscriptions of a session. The cursor is at the subscriptions of the shard.
func (c *cursor) restore(out *store.Session) error {
	return c.of(out.Ref, func(key, value []byte) error {
		sub, err := decodeSubscription(string(key[refSize:]), value)
		out.Subscriptions = append(out.Subscriptions, sub)
		return err
	})
}
