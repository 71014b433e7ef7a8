package api

import (
	"context"
	"errors"
	"log/slog"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
)

type removedUser struct{ Body removal.Ended }

// deleteUser also ends what is left of a user that is gone already, as after a reload or a request
// that was cut short.
//
// TODO: Tenants.deleteUser has the same rule for an unknown user. Move it into Remover.Remove.
func (s *Sources) deleteUser(ctx context.Context, in *fileUserName) (*removedUser, error) {
	admin.Note(ctx, slog.String("file", in.File), slog.String("user", in.Name))
	isUnknown := false
	ended, err := s.Remover.Remove(ctx, removal.Users{Names: []string{in.Name}}, func() error {
		err := s.deleteLogin(in)
		isUnknown = errors.Is(err, access.ErrNoUser)
		if isUnknown {
			return nil
		}
		return userProblem(err)
	})
	if err == nil && isUnknown && ended.IsEmpty() {
		err = admin.NotFound("unknown_user", "the file has no such user")
	}
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.Int("sessions", ended.Sessions), slog.Int("delayed", ended.Delayed))
	return &removedUser{ended}, nil
}

// deleteLogin also deletes what the console has for the name of a file's user. Its rules as a
// device would otherwise stay, and an older password would be valid again.
func (s *Sources) deleteLogin(in *fileUserName) error {
	if in.File == access.ConsoleFile {
		return s.Console.RemoveUser(in.Name)
	}
	err := s.ChangeUsers(in.File, func(e *auth.Editor) error {
		if !e.Delete(in.Name) {
			return access.ErrNoUser
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.Console.RemoveUser(in.Name); !errors.Is(err, access.ErrNoUser) {
		return err
	}
	return nil
}
