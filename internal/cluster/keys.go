package cluster

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

// Level returns the level of the format that all nodes know: see wire.Newest. It is 0 without a
// cluster, and before the members are known.
func (p *Part) Level() (level int) {
	for i, m := range p.Members() {
		if i == 0 || m.Level < level {
			level = m.Level
		}
	}
	return level
}

// consoleLevel is the level from which all nodes know the bridges, users, rules, schemas and
// validations of the API.
const consoleLevel = 4

// Upgraded returns files.ErrOlder while a node would ignore those.
func (p *Part) Upgraded() error {
	if len(p.Members()) > 0 && p.Level() < consoleLevel {
		return files.ErrOlder
	}
	return nil
}

// otherNodes returns all members but this one.
func (p *Part) otherNodes() []replica.Member {
	return slices.DeleteFunc(slices.Clone(p.Members()),
		func(m replica.Member) bool { return m.ID == p.id.Machine })
}

// ShareKeys calls TakeKeys on all other nodes, and returns their answers; nil for one that gives
// none. The keys of connectors go this way, so that they are in no log. It needs level 2.
func (p *Part) ShareKeys(ctx context.Context, keys []string) [][]string {
	ctx, cancel := context.WithTimeout(ctx, p.Timeouts.Ask)
	defer cancel()
	others := p.otherNodes()
	answers := make([][]string, len(others))
	var asked sync.WaitGroup
	for i, m := range others {
		asked.Go(func() {
			conn, err := p.mesh.Open(ctx, m.ID, request{Keys: true})
			if err != nil {
				return
			}
			defer func() { _ = conn.Close() }()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if json.NewEncoder(conn).Encode(keys) == nil {
				answers[i], _ = receiveKeys(conn) // then there is no answer
			}
		})
	}
	asked.Wait()
	return answers
}

// PurgeLogs removes the earlier versions of shared documents from the disk of this node.
func (p *Part) PurgeLogs(ctx context.Context) error { return p.replica.Purge(ctx) }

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
