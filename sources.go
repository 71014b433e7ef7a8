package unio

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/observe/logs"
	"github.com/uniomq/unio/internal/tenant"
)

// sources returns what operators see and do over the admin listener.
func (s *Server) sources() api.Sources {
	return api.Sources{
		Logger: s.log, Direct: s.direct,
		Broker: s.broker, Reasons: s.reasons, Timeline: s.timeline, Traces: s.traces,
		Access: s.access, Cluster: s.cluster, Files: s.cluster.Files, Nodes: s.nodes,
		Recent: s.sys.Recent, Ready: s.ready, Fault: s.fault, Damaged: s.brokerPart.Damaged,
		SlowSync: func() time.Duration {
			return max(s.brokerPart.SlowSync(), s.cluster.SlowSync())
		},
		Version:   s.version,
		Listeners: s.listening.Listeners, CertificateEnds: s.listening.CertificateEnds,
		Certificates: s.listening.Certificates,
		Reserved:     s.features.reserves,
		TenantClient: s.tenantClientOf,
		Log: func(after uint64, limit int) []logs.Line {
			return logs.Recent(s.log, after, limit)
		},
		Explain: s.answer, Backup: s.brokerPart.Backup, Control: s.askEndpoint,
		ChangeUsers: s.changeUsers, Visit: s.listening.Visit,
		Config: s.inForce.Load, CheckFiles: CheckFiles,
		Read: s.readConfig, Reload: s.reloadConfig,
		Pending: s.notInForce, Incidents: s.incidents,
		Unserved: &s.unserved, Problems: s.problems,
		Remover: s.remover,
		Console: s.console, Export: s.export, ProblemsWatched: s.features.watchesProblems,
		EventLog: s.eventLog, TenantCreated: s.tenants.Created,
		ImpactOfReload: s.learning.ImpactOfReload,
		RemovalsOfReload: func(ctx context.Context, next *config.Config) ([]api.Removal, error) {
			return s.features.removalsOfReload(ctx, next)
		},
	}
}

// tenantsOfOperators implements admin.Tenants.
type tenantsOfOperators struct{ *tenant.Tenants }

func (t tenantsOfOperators) Hold(ctx context.Context, name string) (*broker.Tenant, func(), error) {
	held, release, err := t.Tenants.Hold(ctx, name)
	switch {
	case errors.Is(err, tenant.ErrUnknown):
		err = admin.ErrNoTenant
	case errors.Is(err, tenant.ErrSuspended):
		err = admin.ErrSuspended
	}
	return held, release, err
}

// askEndpoint passes a request of an operator to an endpoint below $CONTROL. Operators use no
// listener. If several have dynamic security, the request is for the first one by name.
func (s *Server) askEndpoint(c *broker.Client, topic string, payload []byte) ([]byte, bool) {
	if topic == dynsec.Topic {
		all := s.access.Dynamic()
		names := slices.Sorted(maps.Keys(all))
		i := slices.IndexFunc(names, func(name string) bool { return all[name] != nil })
		if i < 0 {
			return nil, false // the endpoint would only say that it is off
		}
		c.Listener = names[i]
	}
	return s.control.Ask(c, topic, payload)
}

// changeUsers changes a password file, and disconnects clients whose login is not valid any more.
func (s *Server) changeUsers(file string, change func(*auth.Editor) error) error {
	if file == access.ConsoleFile {
		return s.console.ChangeUsers(change)
	}
	if slices.ContainsFunc(s.inForce.Load().Listeners, func(l config.Listener) bool {
		return l.PasswordFile == file
	}) {
		if shared, err := s.access.ShareUsers(file, change); shared {
			return err
		}
	}
	if !s.running.Load() {
		return errNotRunning // A queued change would be made later.
	}
	queued := s.access.QueueUserChange(file, change)
	return s.change(func() error {
		hasChanged, err := s.access.ChangeUsers(queued)
		if hasChanged {
			s.review.Users(s.inForce.Load().ExplainToClient)
		}
		return err
	})
}

// withoutLogin implements removal.Options.WithoutLogin.
func (s *Server) withoutLogin(ctx context.Context, u removal.Users) (_ removal.Users, err error) {
	if u.Tenant != "" {
		u.Names, err = s.tenants.WithoutLogin(ctx, u.Tenant, u.Names)
	} else {
		u.Names, err = s.console.WithoutLogin(ctx, s.inForce.Load(), u.Names)
	}
	return u, err
}

// endDeletedClients ends what the users have left behind that a client has deleted from dynamic
// security. The admin API does that for an operator.
func (s *Server) endDeletedClients(by *broker.Client, usernames []string) {
	end := func() {
		ended := s.remover.End(context.Background(), removal.Users{Names: usernames})
		if ended.Incomplete != "" {
			s.log.Warn(fmt.Sprintf("Sessions of the deleted users %q may be left, which 'unio user "+
				"remove' ends: %s.", usernames, ended.Incomplete))
		}
	}
	switch {
	case by.Trusted:
	case slices.Contains(usernames, by.Username): // Its connection ends only after this call.
		go end()
	default:
		end()
	}
}

func (s *Server) readConfig() (*config.Config, error) {
	if s.ReadConfig == nil {
		return nil, api.ErrFixed
	}
	return s.ReadConfig()
}

func (s *Server) reloadConfig() error {
	if s.ReloadConfig == nil {
		return api.ErrFixed
	}
	return s.ReloadConfig()
}

// ready returns why clients are not served now, or nil.
func (s *Server) ready() error {
	switch {
	case s.closed.Load():
		return errors.New("the broker is shutting down")
	case !s.running.Load():
		return s.starts()
	}
	if _, err := s.cluster.State(); err != nil {
		return err
	}
	if s.broker.Draining() { // A program may drain a broker that is in no cluster.
		return errors.New("the broker is drained, so that it can be stopped")
	}
	return s.fault()
}

// starts returns the error for requests that come during the start.
func (s *Server) starts() error {
	if _, err := s.cluster.State(); err != nil {
		return fmt.Errorf("the broker is starting: %w", err)
	}
	return errors.New("the broker is starting")
}

// fault returns why a server that has started cannot do all its work, or nil.
func (s *Server) fault() error {
	if !s.running.Load() {
		return nil
	}
	if err := s.brokerPart.Damaged(); err != nil {
		return err
	}
	if state, err := s.cluster.State(); state.Impaired() {
		return err
	}
	if err := s.broker.Stalled(); err != nil {
		return fmt.Errorf("nothing can be written, so all that must be stored is refused: %w", err)
	}
	if s.broker.Stats().StoreFull {
		return errors.New("the disk is full, so messages that must be stored are refused")
	}
	if err := resources.SpareForClient(); err != nil {
		return fmt.Errorf("new clients are refused: %w", err)
	}
	return s.memory.Short()
}

func (s *Server) problems(c *admin.Caller) (all []api.Finding) {
	all = s.features.problems(c)
	all = append(all, s.tenants.Problems(c)...)
	all = append(all, api.EventLogProblems(s.eventLog.Faults())...)
	if text := s.brokerPart.ImportProblem(); text != "" {
		all = append(all, api.Finding{
			Kind: "store", Severity: api.SeverityWarning, Count: 1, Text: text,
			Subject: "mosquitto.db",
		})
	}
	for _, text := range s.cluster.Faults() {
		all = append(all, api.Finding{
			Kind: "settings", Severity: api.SeverityError, Count: 1, Text: text, Subject: text,
		})
	}
	for _, text := range s.pendingSettings() {
		all = append(all, api.Finding{
			Kind: "settings", Severity: api.SeverityWarning, Count: 1, Text: text, Subject: text,
		})
	}
	for _, text := range append(s.access.Authenticator.SkippedKeys(), s.admin.SkippedKeys()...) {
		all = append(all,
			api.Finding{Kind: "settings", Severity: api.SeverityInfo, Count: 1, Text: text})
	}
	for _, text := range s.access.Authenticator.Faults() {
		all = append(all, api.Finding{
			Kind: "broker", Severity: api.SeverityError, Count: 1, Text: text, NeedsLog: true,
		})
	}
	return append(all, new(s.sources()).ConsoleProblems()...)
}

func (s *Server) export() (map[string]string, error) {
	return append(slices.Clip(s.features), feature{export: s.console.Export}).export()
}
