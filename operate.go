package unio

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/transport"
)

// The methods in this file are for operators.

// A Ban refuses an address, a user name, or a user name from one address, for a time.
type Ban = access.Ban

// Bans returns the bans that are in force. Those that end first come first.
func (s *Server) Bans() []Ban { return s.access.Bans() }

// LiftBan ends a ban. Pass the address and the user name as in the Ban. It reports whether there
// was one. It ends both the ban of clients and that at the admin listeners.
func (s *Server) LiftBan(address, user string) bool {
	ofClients := s.access.LiftBan(address, user, false)
	return s.access.LiftBan(address, user, true) || ofClients
}

// Explain is like the function [Explain], but uses the rules that are in force.
func (s *Server) Explain(q Question) (*Answer, error) {
	a, err := explain.By(s.inForce.Load(), s.access, s.broker, q)
	if err == nil && a.Allow && a.Action == broker.ActionConnect.String() {
		if err := s.admits(a); err != nil {
			a.Refuse(err)
		}
	}
	return a, err
}

// admits returns an error if the client of a question may not have its client id now, or if there
// is no room for it.
func (s *Server) admits(a *Answer) error {
	cfg := s.inForce.Load()
	i := slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool {
		return l.Name() == a.Listener
	})
	mountPoint := cmp.Or(broker.TenantPrefix(a.Tenant), cfg.Listeners[i].MountPoint)
	if a.Tenant == "" {
		client := &broker.Client{
			ID: a.Client, Username: a.Username, HasUsername: true, Listener: a.Listener,
		}
		if err := s.deviceIDs.Check(context.Background(), client, mountPoint); err != nil {
			return err
		}
	}
	known, ok := s.broker.Session(a.Client, mountPoint)
	if ok && known.Client() != nil {
		return nil // the new connection takes the place of the old one
	}
	n := s.broker.Stats()
	connected := int64(0)
	for _, l := range s.broker.ListenerStats() {
		if l.Name == a.Listener {
			connected += l.Clients[0] + l.Clients[1] + l.Clients[2]
		}
	}
	for _, limit := range []struct {
		option string
		most   int
		n      int64
	}{
		{"global_max_connections", cfg.MaxConnections, n.Connections},
		{"max_connections", cfg.Listeners[i].MaxConnections, connected},
		{"global_max_clients", cfg.MaxClients, n.Sessions},
	} {
		if limit.most > 0 && limit.n >= int64(limit.most) &&
			(!ok || limit.option != "global_max_clients") {
			return &broker.OptionError{
				Option: limit.option, Limit: strconv.Itoa(limit.most),
				Err: broker.ErrMaxConnections,
			}
		}
	}
	return nil
}

// PrintSubscriptions writes the tree of all subscriptions in Mosquitto's format. Each level of a
// filter has a line, with the clients that have subscribed to it, and their QoS. Shared
// subscriptions come last. Lines are sorted by name, which Mosquitto does not do.
func (s *Server) PrintSubscriptions(w io.Writer) error {
	return brokerpart.PrintSubscriptions(w, s.broker)
}

// Save syncs the store to the disk, and returns its path. The path is empty if the server stores
// nothing.
func (s *Server) Save() (path string, err error) { return s.brokerPart.Save() }

// ReopenAudit opens the file of the audit log again, after another program has rotated it.
func (s *Server) ReopenAudit() error { return s.access.Audit.Reopen() }

// GiveAuditTo changes the owner of the audit log, if the server has created the file. The process
// must be able to open it again after it has changed its user.
func (s *Server) GiveAuditTo(uid, gid int) error { return s.access.Audit.GiveTo(uid, gid) }

// MadeFiles returns the files of dynamic security that the server has created. A process that
// changes its user gives them to the new one.
func (s *Server) MadeFiles() []string { return s.access.MadeFiles() }

// Folders returns the folders in which the server writes. It creates those that are missing. A
// process that changes its user gives them to the new one.
func (s *Server) Folders() []string {
	cfg := s.inForce.Load()
	var folders []string
	if cfg.Persistence {
		folders = append(folders, cfg.StorePath())
	}
	for _, l := range cfg.Listeners {
		if len(l.TLS.ACME.Domains) > 0 {
			folders = append(folders, transport.ACMECache(cfg, l))
		}
	}
	return folders
}

// Loaded is what a server has found in its store at the start.
type Loaded = brokerpart.Loaded

// Loaded returns what Start has found in the store, before any client was served.
func (s *Server) Loaded() Loaded { return s.loaded }

func (s *Server) countLoaded() error {
	s.loaded = s.brokerPart.CountLoaded()
	return nil
}

// SetupLink returns a link with which somebody on this machine makes the first operator, within an
// hour. It is empty if there are operators already, or if no admin listener has a loopback address.
func (s *Server) SetupLink() string { return s.admin.SetupLink() }

// ConsoleURL returns the URL of the web console. It is empty if no admin listener has a port.
func (s *Server) ConsoleURL() string { return s.admin.ConsoleURL() }

// clientOf returns a client of a user, and its mount point. Without a user it is anonymous. It has
// logged in at the first listener that may accept it, or else at the first one.
func (s *Server) clientOf(id, user string) (_ *broker.Client, mountPoint string) {
	all := s.inForce.Load().Listeners
	for i := range all {
		c := s.clientAt(&all[i], id, user)
		d, _ := s.access.Authenticator.Foresee(c)
		connect := broker.Access{Client: c, Action: broker.ActionConnect}
		if (d == nil || d.Allowed) && s.access.Authorizer.Authorize(connect) {
			return c, all[i].MountPoint
		}
	}
	return s.clientAt(&all[0], id, user), all[0].MountPoint
}

// tenantClientOf is clientOf for a user of a tenant, at the first listener that the tenant can use.
func (s *Server) tenantClientOf(t *broker.Tenant, id, user string) *broker.Client {
	all := s.inForce.Load().Listeners
	i := slices.IndexFunc(all, func(l config.Listener) bool {
		return l.Tenants.Kind != "" &&
			(l.Tenants.Kind != config.TenantByName || l.Tenants.Value == t.Name)
	})
	return &broker.Client{
		ID: id, Username: user, HasUsername: user != "", LoggedIn: user != "", Tenant: t,
		Listener: all[max(i, 0)].Name(),
	}
}

func (s *Server) clientAt(l *config.Listener, id, user string) *broker.Client {
	c := &broker.Client{
		ID: id, Username: user, HasUsername: user != "", LoggedIn: user != "", Listener: l.Name(),
	}
	if d := s.access.Dynamic()[c.Listener]; d != nil {
		c.Attributes = d.Attributes(user)
	}
	return c
}
