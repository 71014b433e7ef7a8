package cluster

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

// ShareKeys calls TakeKeys on all other nodes, and returns their answers; nil for one that gives
// none. The keys of flow_key_file go this way, so that they are in no log.
func (p *Part) ShareKeys(ctx context.Context, keys []string) [][]string {
	return p.keys.share(ctx, keys)
}

// keyExchange gives all nodes the keys of flow_key_file, which encrypt the secrets of connectors.
type keyExchange struct {
	timeouts *Timeouts
	members  *memberList
	requests requester
	isLinked func(id uint64) bool
	// take stores the keys that this node lacks, and returns all that it has stored.
	take func(keys []string) []string
}

// share sends keys to all other nodes at once, and returns the keys that each one has stored then.
// The answer is nil for a node that gives none.
func (k *keyExchange) share(ctx context.Context, keys []string) [][]string {
	others := k.members.others()
	answers := make([][]string, len(others))
	var wg sync.WaitGroup
	for i, m := range others {
		wg.Go(func() {
			answers[i], _ = k.exchange(ctx, m.ID, keys) // After an error the answer is nil.
		})
	}
	wg.Wait()
	return answers
}

// exchange gives keys to another node, and returns those that it has stored.
func (k *keyExchange) exchange(ctx context.Context, id uint64, keys []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, k.timeouts.Request)
	defer cancel()
	// This opens a connection that serve answers on the other node.
	conn, err := k.requests(ctx, id, request{Keys: true})
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	// Closing the connection interrupts a read or a write when ctx ends.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := json.NewEncoder(conn).Encode(keys); err != nil {
		return nil, err
	}
	return receiveKeys(conn)
}

// stored returns the keys in this node's flow_key_file.
func (k *keyExchange) stored() []string { return k.take(nil) }

// offeredKeys has, by the ID of a member, the keys that this node gave it in their last exchange.
type offeredKeys map[uint64][]string

// keepEqual gives each node all keys, whether or not it uses them, until ctx ends. Otherwise a key
// would be lost with the nodes that were members when it was created.
func (k *keyExchange) keepEqual(ctx context.Context) {
	offered := make(offeredKeys)
	t := time.NewTicker(k.timeouts.Watch)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			k.sync(ctx, offered)
		case <-ctx.Done():
			return
		}
	}
}

// sync exchanges keys with each linked member whose link is new, or that has not been offered
// the keys that this node has now. It updates offered. The next call retries what has failed.
func (k *keyExchange) sync(ctx context.Context, offered offeredKeys) {
	// A member without a link is forgotten, so that it is due again when it returns.
	maps.DeleteFunc(offered, func(id uint64, _ []string) bool { return !k.isLinked(id) })
	keys := k.stored()
	due := slices.DeleteFunc(k.members.others(), func(m replica.Member) bool {
		last, exchanged := offered[m.ID]
		return !k.isLinked(m.ID) || exchanged && slices.Equal(last, keys)
	})
	answers, errs := make([][]string, len(due)), make([]error, len(due))
	var wg sync.WaitGroup
	for i, m := range due {
		wg.Go(func() { answers[i], errs[i] = k.exchange(ctx, m.ID, keys) })
	}
	wg.Wait()
	for i, m := range due {
		if errs[i] == nil {
			k.take(answers[i])
			// If the answer has added keys, the next call offers them to all members.
			offered[m.ID] = keys
		}
	}
}

// serve answers the exchange of another node: it stores that node's keys, and sends all that this
// one has.
func (k *keyExchange) serve(conn net.Conn) {
	if keys, err := receiveKeys(conn); err == nil {
		// The other node notices an error.
		_ = json.NewEncoder(conn).Encode(k.take(keys))
	}
}

func receiveKeys(from io.Reader) (keys []string, err error) {
	if err := json.NewDecoder(io.LimitReader(from, files.MaxSecret)).Decode(&keys); err != nil {
		return nil, err
	}
	return keys, nil
}
