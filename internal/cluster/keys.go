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
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/files"
)

// ShareKeys calls TakeKeys on all other nodes, and returns their answers; nil for one that gives
// none. The keys of flow_key_file go this way, so that they are in no log. It needs level 2.
func (p *Part) ShareKeys(ctx context.Context, keys []string) [][]string {
	others := p.members.others()
	answers := make([][]string, len(others))
	var wg sync.WaitGroup
	for i, m := range others {
		wg.Go(func() {
			answers[i], _ = p.exchangeKeys(ctx, m.ID, keys) // after an error there is no answer
		})
	}
	wg.Wait()
	return answers
}

// exchangeKeys gives keys to another node, and returns those that it has stored.
func (p *Part) exchangeKeys(ctx context.Context, id uint64, keys []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Request)
	defer cancel()
	conn, err := p.mesh.Open(ctx, id, request{Keys: true})
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := json.NewEncoder(conn).Encode(keys); err != nil {
		return nil, err
	}
	return receiveKeys(conn)
}

// storedKeys returns the keys in this node's flow_key_file.
func (p *Part) storedKeys() []string { return p.handlers.TakeKeys(nil) }

// offeredKeys has, by the ID of a member, the keys that this node gave it in their last exchange.
type offeredKeys map[uint64][]string

// keepKeysEqual gives each node all keys, whether or not it uses them, until the part stops.
// Otherwise a key would be lost with the nodes that were members when it was made.
func (p *Part) keepKeysEqual() {
	offered := make(offeredKeys)
	t := time.NewTicker(p.Timeouts.Watch)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			p.syncKeys(p.stop, offered)
		case <-p.stop.Done():
			return
		}
	}
}

// syncKeys exchanges keys with each linked member whose link is new, or that has not been offered
// the keys that this node has now. It updates offered. The next call retries what has failed.
func (p *Part) syncKeys(ctx context.Context, offered offeredKeys) {
	if !p.members.supports(clusterlevel.Reports) {
		return
	}
	maps.DeleteFunc(offered, func(id uint64, _ []string) bool { return !p.linked(id) })
	keys := p.storedKeys()
	due := slices.DeleteFunc(p.members.others(), func(m replica.Member) bool {
		last, exchanged := offered[m.ID]
		return !p.linked(m.ID) || exchanged && slices.Equal(last, keys)
	})
	answers, errs := make([][]string, len(due)), make([]error, len(due))
	var wg sync.WaitGroup
	for i, m := range due {
		wg.Go(func() { answers[i], errs[i] = p.exchangeKeys(ctx, m.ID, keys) })
	}
	wg.Wait()
	for i, m := range due {
		if errs[i] == nil {
			p.handlers.TakeKeys(answers[i])
			offered[m.ID] = keys
		}
	}
}

func (p *Part) serveKeys(conn net.Conn) {
	if keys, err := receiveKeys(conn); err == nil {
		// The other node notices an error.
		_ = json.NewEncoder(conn).Encode(p.handlers.TakeKeys(keys))
	}
}

func receiveKeys(from io.Reader) (keys []string, err error) {
	if err := json.NewDecoder(io.LimitReader(from, files.MaxSecret)).Decode(&keys); err != nil {
		return nil, err
	}
	return keys, nil
}
