package unio

import (
	"errors"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/transport/psk"
)

// documents returns how the server uses what all nodes of a cluster share.
func (s *Server) documents() []documents.Kind {
	check := func(f *documents.File, text []byte) error {
		return access.CheckFile(f.Option, f.Path, text)
	}
	use := func(f *documents.File, text []byte) error {
		return s.access.UseFile(f.Option, f.Path, text)
	}
	all := []documents.Kind{
		{Name: documents.Passwords, Check: check, Use: s.reviewing(use, s.review.Users)},
		{Name: documents.ACL, Check: check, Use: s.reviewing(use, s.review.Rules)},
		{Name: documents.Rules, Check: check, Use: s.reviewing(use, s.review.Rules)},
		{Name: documents.DynamicSecurity, Check: check, Executor: s.executor},
		{
			Name: documents.Keys,
			Check: func(f *documents.File, text []byte) error {
				_, err := psk.ParseKeys(f.Path, text)
				return err
			},
			Use: s.reviewing(func(f *documents.File, text []byte) error {
				return s.listening.UseKeys(f.Path, text)
			}, s.review.Users),
		},
		{
			Name: documents.Accounts,
			Check: func(f *documents.File, text []byte) error {
				return accounts.Check(f.Path, text)
			},
			Use: func(f *documents.File, text []byte, _ bool) error {
				return s.operators.Use(f.Path, text)
			},
		},
		{Name: guard.Document, Use: s.useBans},
		{
			Name: access.Document,
			Use:  func(_ *documents.File, text []byte, _ bool) error { return s.console.Use(text) },
		},
	}
	all = append(all, s.features.documents()...)
	for i, kind := range all {
		if kind.Use == nil {
			continue
		}
		all[i].Use = func(f *documents.File, text []byte, here bool) error {
			if err := kind.Use(f, text, here); !errors.Is(err, errNotRunning) {
				return err
			}
			return nil // it is in force from the next start on
		}
	}
	return all
}

// reviewing returns a Use that checks the connected clients again, while no reload runs.
func (s *Server) reviewing(
	use func(*documents.File, []byte) error, review func(explain bool),
) func(*documents.File, []byte, bool) error {
	return func(f *documents.File, text []byte, _ bool) error {
		return s.alone(func() error {
			err := use(f, text)
			if err == nil {
				review(s.inForce.Load().ExplainToClient)
			}
			return err
		})
	}
}

func (s *Server) useBans(_ *documents.File, text []byte, here bool) error {
	err := s.access.Imposed.Use(text)
	if err == nil && !here { // here the operator's request does that, and counts them
		s.review.Banned()
	}
	return err
}

func (s *Server) executor(f *documents.File) documents.Executor {
	for _, d := range s.access.Dynamic() {
		if d != nil && d.Path() == f.Path {
			return dynamicSecurity{d, s}
		}
	}
	return nil
}

// dynamicSecurity is the content of a file of dynamic security.
type dynamicSecurity struct {
	*dynsec.Security
	server *Server
}

// Load implements documents.Executor.
func (d dynamicSecurity) Load(text []byte, commands [][]byte) error {
	err := d.Security.Load(text, commands)
	if err == nil {
		d.server.review.Rules(d.server.inForce.Load().ExplainToClient)
	}
	return err
}
