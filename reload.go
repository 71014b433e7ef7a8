package unio

import (
	"errors"
	"log/slog"
	"slices"

	"github.com/uniomq/unio/config"
)

// Reload replaces the configuration. It also reads the password, ACL and rules files again, and
// those of dynamic security.
//
// Reload first reads everything, and only then changes something. If there is a mistake, it returns
// a config.Errors, and the server goes on with the old configuration. There is one exception: if
// the audit log cannot be opened again, Reload logs this, and uses the rest.
//
// Afterwards the server disconnects clients that could not log in any more, and ends subscriptions
// that the new rules deny.
//
// A running server cannot change some options, such as its listeners, its user and its pid_file,
// and a connected bridge keeps its old settings unless it has bridge_reload_type immediate. Reload
// logs a warning for each such change, and lists it as a problem until it is in force. The log does
// not belong to the server, see [Log].
//
// In a cluster most machines must agree before a changed file is in force. Reload waits for that
// for some seconds.
func (s *Server) Reload(cfg *config.Config) error {
	err := s.change(func() error { return s.reload(cfg) })
	if err == nil {
		s.cluster.Settle()
	}
	return err
}

// ReloadRefused lists a problem until the next Reload succeeds. Call it if the configuration files
// could not be read, or Reload has refused them. The audit log gets one record in either case.
func (s *Server) ReloadRefused() {
	if !s.hasAuditedRefusal.Swap(false) {
		s.access.Audit.Write("reload_failed",
			slog.String("reason", "the configuration could not be read"))
	}
	const text = "the last reload was refused, so the files are not in force, and a restart may " +
		"fail: 'unio reload' says why"
	if old := s.pending.Load(); !slices.Contains(*old, text) {
		s.pending.CompareAndSwap(old, new(append(slices.Clip(*old), text)))
	}
}

var errNotRunning = errors.New("unio: the server does not run")

// change calls f, which changes what is in force, while nothing else does so. It does not wait for
// Shutdown, because Shutdown waits for the operator who may have asked for the change.
func (s *Server) change(f func() error) error {
	return s.alone(func() error {
		if !s.running.Load() {
			return errNotRunning
		}
		return f()
	})
}

// alone is change for what may also happen while the server starts.
func (s *Server) alone(f func() error) error {
	select {
	case s.changing <- struct{}{}:
	case <-s.stopping:
		return errNotRunning
	}
	defer func() { <-s.changing }()
	if s.closed.Load() {
		return errNotRunning
	}
	return f()
}

func (s *Server) reload(cfg *config.Config) error {
	next, err := s.parts.Prepare(cfg)
	if err != nil {
		s.access.Audit.Write("reload_failed", slog.String("reason", err.Error()))
		s.hasAuditedRefusal.Store(true)
		return err
	}
	for _, w := range slices.Concat(cfg.Warnings, next.Warnings) {
		s.log.Warn(w.String())
	}
	pending := needingRestart(s.first, cfg, next.Restart)
	for i := range pending {
		pending[i] += "; this needs a restart"
		s.log.Warn(pending[i])
	}
	s.pending.Store(&pending)
	s.inForce.Store(cfg)
	next.Use()
	for _, text := range append(s.features.pending(), s.access.HiddenFiles()...) {
		s.log.Warn(text)
	}
	return nil
}
