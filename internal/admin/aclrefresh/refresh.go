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

// maxConcurrentRefreshes is low, so that logins still get connections to the backends.
const maxConcurrentRefreshes = 2

// Part fetches the ACLs of connected clients again from the backends that supplied them, so that
// changed permissions take effect. It is one of the components of a server.
type Part struct {
	// log is the broker's log.
	log *slog.Logger
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// ctx ends when the Part closes.
	ctx context.Context
	// cancel ends ctx.
	cancel context.CancelFunc
	// intervalSeconds is the time between two periodic refreshes. Zero turns them off.
	intervalSeconds atomic.Int64
	// reloaded is signaled when a configuration takes effect, which starts a refresh.
	reloaded chan struct{}
	// goroutines waits for the periodic goroutine and for the refreshes that operators have
	// started.
	goroutines sync.WaitGroup
	// failures counts how often the refresh of one client has failed.
	failures atomic.Int64
	// lastErrors maps each *broker.Client whose last refresh has failed to the text of the error.
	lastErrors sync.Map
}

// New returns the Part for the clients of a broker.
func New(log *slog.Logger, b *broker.Broker) *Part {
	p := &Part{log: log, broker: b, reloaded: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		p.intervalSeconds.Store(int64(cfg.ACLRefresh))
		hasACL := func(l config.Listener) bool { return l.Auth.HasACL() }
		if !slices.ContainsFunc(cfg.Listeners, hasACL) {
			p.intervalSeconds.Store(0)
		}
		select {
		case p.reloaded <- struct{}{}:
		default:
		}
	}}, nil
}

// Start implements part.Part.
func (p *Part) Start() error {
	p.goroutines.Go(func() {
		for {
			var due <-chan time.Time
			if n := p.intervalSeconds.Load(); n > 0 {
				due = time.After(time.Duration(n) * time.Second)
			}
			select {
			case <-p.ctx.Done():
				return
			case <-p.reloaded:
			case <-due:
			}
			p.refresh(Selection{})
		}
	})
	return nil
}

// Close implements part.Part.
func (p *Part) Close(context.Context) error {
	p.cancel()
	p.goroutines.Wait()
	return nil
}

// Selection selects the connected clients whose ACLs are fetched again.
type Selection struct {
	User   string `query:"user" json:"user" doc:"only the clients of this user"`
	Client string `query:"client" json:"client" doc:"only this client id"`
}

// matches reports whether a client is selected and has an ACL that was fetched from a backend.
func (s Selection) matches(c *broker.Client) bool {
	isNamed := func(asked, name string) bool {
		return asked == "" || asked == name || asked == auth.Qualified(c, name)
	}
	return isNamed(s.User, c.Username) && isNamed(s.Client, c.ID) && auth.HasFetchedACL(c)
}

// Refreshed is the result of fetching the ACLs of connected clients again on one node.
type Refreshed struct {
	// Clients is the number of clients whose ACL was requested, including the failed ones.
	Clients int    `json:"clients"`
	Failed  int    `json:"failed" doc:"clients that keep their old ACL"`
	Error   string `json:"error,omitempty" doc:"for one of them"`
	// Node is the node of these clients. It is empty without a cluster.
	Node string `json:"node,omitempty"`
}

// refresh fetches the ACLs of the selected clients, and ends the subscriptions that the new ACLs
// deny.
func (p *Part) refresh(selection Selection) (result Refreshed) {
	// mu guards result and changed.
	var mu sync.Mutex
	changed := make(map[*broker.Client]bool)
	var work errgroup.Group
	work.SetLimit(maxConcurrentRefreshes)
	for _, c := range p.broker.Clients() {
		if p.ctx.Err() != nil || !selection.matches(c) {
			continue
		}
		work.Go(func() error {
			differs, err := p.refreshClient(c)
			mu.Lock()
			defer mu.Unlock()
			result.Clients++
			if differs {
				changed[c] = true
			}
			if err == nil {
				p.lastErrors.Delete(c)
			} else {
				result.Failed++
				result.Error = fmt.Sprintf("client %.100q: %v", auth.Qualified(c, c.ID), err)
				p.lastErrors.Store(c, result.Error)
			}
			return err
		})
	}
	if work.Wait() != nil && p.ctx.Err() == nil {
		p.log.Error(fmt.Sprintf("The ACL refresh failed for %d clients, such as %s", result.Failed,
			result.Error))
	}
	if len(changed) > 0 {
		p.broker.Recheck(func(c *broker.Client) bool { return changed[c] })
	}
	p.staleClients()
	return result
}

// staleClients counts the connected clients whose last refresh has failed, and forgets the others.
func (p *Part) staleClients() (result Refreshed) {
	var connected map[*broker.Client]bool
	for c, text := range p.lastErrors.Range {
		if connected == nil {
			connected = make(map[*broker.Client]bool)
			for _, c := range p.broker.Clients() {
				connected[c] = true
			}
		}
		if connected[c.(*broker.Client)] {
			result.Failed++
			result.Error = max(result.Error, text.(string))
		} else {
			p.lastErrors.Delete(c)
		}
	}
	return result
}

// refreshClient fetches the ACL of one client, and reports whether it has changed. A client that is
// no longer a superuser is disconnected.
func (p *Part) refreshClient(c *broker.Client) (changed bool, err error) {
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
