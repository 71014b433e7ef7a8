package unio

import (
	"errors"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/transport/psk"
)

// sharedFiles uses the files that all machines of a cluster share. See package documents.
type sharedFiles struct{ *Server }

var _ documents.User = sharedFiles{}

// Check implements documents.User.
func (sharedFiles) Check(f *documents.File, text []byte) error {
	switch f.Option {
	case documents.Accounts:
		return accounts.Check(f.Path, text)
	case documents.Keys:
		_, err := psk.ParseKeys(f.Path, text)
		return err
	case documents.Bans, documents.Flows:
		return nil // nobody writes them by hand
	}
	return access.CheckFile(f.Option, f.Path, text)
}

// Use implements documents.User.
func (s sharedFiles) Use(f *documents.File, text []byte, here bool) error {
	switch f.Option {
	case documents.Accounts:
		return s.operators.Use(f.Path, text)
	case documents.Bans:
		err := s.access.Imposed.Use(text)
		if err == nil && !here { // here the operator's request does that, and counts them
			s.review.Banned()
		}
		return err
	}
	err := s.alone(func() (err error) {
		explain := s.inForce.Load().ExplainToClient
		switch f.Option {
		case documents.Flows:
			err = s.flows.Use(text)
		case documents.Keys:
			if err = s.listening.UseKeys(f.Path, text); err == nil {
				s.review.Users(explain)
			}
		case documents.Passwords:
			if err = s.access.UseFile(f.Option, f.Path, text); err == nil {
				s.review.Users(explain)
			}
		default:
			if err = s.access.UseFile(f.Option, f.Path, text); err == nil {
				s.review.Rules(explain)
			}
		}
		return err
	})
	if errors.Is(err, errNotRunning) {
		return nil // it is in force from the next start on
	}
	return err
}

// Executor implements documents.User.
func (s sharedFiles) Executor(f *documents.File) documents.Executor {
	for _, d := range s.access.Dynamic() {
		if d != nil && d.Path() == f.Path {
			return dynamicSecurity{d, s.Server}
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
