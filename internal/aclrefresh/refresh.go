// Package aclrefresh fetches the ACLs of connected clients again: periodically, after a reload, and
// when an operator asks.
package aclrefresh

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/part"
)

// workers leaves connections of the backends to logins.
const workers = 2

// Part is the part of a server that refreshes ACLs.
type Part struct {
	log      *slog.Logger
	broker   *broker.Broker
	ctx      context.Context // ends with Close
	stop     context.CancelFunc
	interval atomic.Int64 // seconds
	reloaded chan struct{}
	running  sync.WaitGroup
	failures atomic.Int64
	stale    sync.Map // *broker.Client to the error text of its last refresh
}

// New returns the Part for the clients of a broker.
func New(log *slog.Logger, b *broker.Broker) *Part {
	p := &Part{log: log, broker: b, reloaded: make(chan struct{}, 1)}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		p.interval.Store(int64(cfg.ACLRefresh))
		hasACL := func(l config.Listener) bool { return l.Auth.HasACL() }
		if !slices.ContainsFunc(cfg.Listeners, hasACL) {
			p.interval.Store(0)
		}
		select {
		case p.reloaded <- struct{}{}:
		default:
		}
	}}, nil
}

// Start implements part.Part.
func (p *Part) Start() error {
	p.running.Go(func() {
		for {
			var due <-chan time.Time
			if n := p.interval.Load(); n > 0 {
				due = time.After(time.Duration(n) * time.Second)
			}
			select {
			case <-p.ctx.Done():
				return
			case <-p.reloaded:
			case <-due:
			}
			p.round(Selection{})
		}
	})
	return nil
}

// Close implements part.Part.
func (p *Part) Close(context.Context) error {
	p.stop()
	p.running.Wait()
	return nil
}

// Selection selects connected clients.
type Selection struct {
	User   string `query:"user" json:"user" doc:"only the clients of this user"`
	Client string `query:"client" json:"client" doc:"only this client id"`
}

func (s Selection) has(c *broker.Client) bool {
	names := func(asked, own string) bool {
		return asked == "" || asked == own || asked == auth.Qualified(c, own)
	}
	return names(s.User, c.Username) && names(s.Client, c.ID) && auth.HasFetchedACL(c)
}

// Refreshed is the result on one node.
type Refreshed struct {
	Clients int    `json:"clients"`
	Failed  int    `json:"failed" doc:"clients that keep their old ACL"`
	Error   string `json:"error,omitempty" doc:"for one of them"`
	Node    string `json:"node,omitempty"`
}

// round refreshes some clients, and ends the subscriptions that they may not have any more.
func (p *Part) round(which Selection) (r Refreshed) {
	var mu sync.Mutex // guards r and changed
	changed := make(map[*broker.Client]bool)
	var work errgroup.Group
	work.SetLimit(workers)
	for _, c := range p.broker.Clients() {
		if p.ctx.Err() != nil || !which.has(c) {
			continue
		}
		work.Go(func() error {
			differs, err := p.one(c)
			mu.Lock()
			defer mu.Unlock()
			if r.Clients++; differs {
				changed[c] = true
			}
			if err == nil {
				p.stale.Delete(c)
			} else {
				r.Failed++
				r.Error = fmt.Sprintf("client %.100q: %v", auth.Qualified(c, c.ID), err)
				p.stale.Store(c, r.Error)
			}
			return err
		})
	}
	if work.Wait() != nil && p.ctx.Err() == nil {
		p.log.Error(fmt.Sprintf("The ACL refresh failed for %d clients, such as %s", r.Failed,
			r.Error))
	}
	if len(changed) > 0 {
		p.broker.Recheck(func(c *broker.Client) bool { return changed[c] })
	}
	p.staleClients()
	return r
}

// staleClients counts the connected clients whose last refresh has failed, and forgets the others.
func (p *Part) staleClients() (r Refreshed) {
	var connected map[*broker.Client]bool
	for c, text := range p.stale.Range {
		if connected == nil {
			connected = make(map[*broker.Client]bool)
			for _, c := range p.broker.Clients() {
				connected[c] = true
			}
		}
		if connected[c.(*broker.Client)] {
			r.Failed, r.Error = r.Failed+1, max(r.Error, text.(string))
		} else {
			p.stale.Delete(c)
		}
	}
	return r
}

func (p *Part) one(c *broker.Client) (changed bool, err error) {
	changed, err = auth.RefreshACL(p.ctx, c)
	if errors.Is(err, auth.ErrDemoted) {
		p.broker.DisconnectClient(c, err)
		return false, nil
	}
	if err != nil {
		p.failures.Add(1)
	}
	return changed, err
}
