package learnapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin"
)

// A Login is a username with the password that its devices send.
type Login struct {
	Name     string `json:"name" minLength:"1" maxLength:"4096"`
	Password string `json:"password" minLength:"1" maxLength:"4096"`
}

// LoginCheck says how a password compares with what the devices of a user send.
type LoginCheck struct {
	Name string `json:"name"`
	learn.PasswordMatch
}

type checkRequest struct {
	Body struct {
		Users []Login `json:"users" minItems:"1" maxItems:"500"`
	}
}

type createRequest struct {
	Body struct {
		Users []Login `json:"users" minItems:"1" maxItems:"500"`
		Force bool    `json:"force,omitempty" doc:"create them even if that locks out a recorded client"`
	}
}

// compareHere compares passwords with those that clients have sent to this node.
func (f *Feature) compareHere(_ context.Context, logins []Login) ([]learn.PasswordMatch, error) {
	all := make([]learn.PasswordMatch, len(logins))
	for i, l := range logins {
		all[i] = f.ComparePassword(l.Name, l.Password)
	}
	return all, nil
}

// compare compares passwords on all nodes. It fails if one does not answer.
func (f *Feature) compare(ctx context.Context, logins []Login) ([]LoginCheck, error) {
	answers, err := f.passwords.Send(ctx, logins, "")
	if err != nil {
		return nil, err
	}
	if len(answers.Missing) > 0 {
		return nil, admin.NewProblem(http.StatusServiceUnavailable, "nodes_missing",
			"the passwords cannot be compared, because these nodes have not answered: "+
				strings.Join(answers.Missing, ", "))
	}
	checks := make([]LoginCheck, len(logins))
	for i := range checks {
		checks[i].Name = logins[i].Name
	}
	for _, a := range answers.All {
		for i, match := range a.Value[:min(len(a.Value), len(checks))] {
			checks[i].Same += match.Same
			checks[i].Different += match.Different
			checks[i].Unknown += match.Unknown
		}
	}
	return checks, nil
}

func (f *Feature) checkLogins(
	ctx context.Context, in *checkRequest,
) (*admin.Items[LoginCheck], error) {
	noteUsers(ctx, in.Body.Users)
	checks, err := f.compare(ctx, in.Body.Users)
	if err != nil {
		return nil, err
	}
	return admin.ItemsOf(checks), nil
}

func namesOf(logins []Login) (names []string) {
	for _, l := range logins {
		names = append(names, l.Name)
	}
	return names
}

func noteUsers(ctx context.Context, logins []Login) {
	names := strings.Join(namesOf(logins), " ")
	admin.Note(ctx, slog.String("users", fmt.Sprintf("%.1000s", names)))
}

// createLogins adds users to the console in one change. With its first user the broker checks all
// usernames, so adding them one by one would lock out the devices of the others meanwhile.
func (f *Feature) createLogins(ctx context.Context, in *createRequest) (*struct{}, error) {
	logins := in.Body.Users
	noteUsers(ctx, logins)
	admin.Note(ctx, slog.Bool("force", in.Body.Force))
	if err := f.checkNewUsers(logins); err != nil {
		return nil, err
	}
	if !in.Body.Force {
		if err := f.checkNobodyIsLockedOut(ctx, logins); err != nil {
			return nil, err
		}
	}
	hashes := make([]*auth.Hash, len(logins))
	for i, l := range logins {
		hash, err := f.api.NewHash(ctx, l.Password)
		if err != nil {
			return nil, err
		}
		hashes[i] = hash
	}
	return nil, problemOf(f.console.ChangeUsers(func(e *auth.Editor) error {
		for i, l := range logins {
			if _, err := e.Set(l.Name, hashes[i]); err != nil {
				return err
			}
		}
		return nil
	}))
}

// checkNewUsers refuses names that the console cannot take.
func (f *Feature) checkNewUsers(logins []Login) error {
	if !f.console.TakesUsers() {
		return admin.NewProblem(http.StatusConflict, "no_listener", access.ErrNoListener.Error())
	}
	taken, err := f.console.UserNames(f.Config())
	if err != nil {
		return admin.NewProblem(http.StatusConflict, "mistakes", err.Error())
	}
	for i, l := range logins {
		field := fmt.Sprintf("body.users[%d].name", i)
		if err := auth.CheckName(l.Name); err != nil {
			return admin.Invalid(field, fmt.Sprintf("%q: %v", l.Name, err))
		}
		if err := f.console.CheckReachable(l.Name); err != nil {
			return admin.Invalid(field, err.Error())
		}
		if slices.Contains(taken, l.Name) {
			return admin.Invalid(field,
				fmt.Sprintf("the user %q exists: change its password under Users", l.Name))
		}
		taken = append(taken, l.Name)
	}
	return nil
}

// checkNobodyIsLockedOut refuses logins that leave out a username in use, or have another password
// than a device sends.
func (f *Feature) checkNobodyIsLockedOut(ctx context.Context, logins []Login) error {
	v, err := f.recordedView(ctx)
	if err != nil {
		return err
	}
	checks, err := f.compare(ctx, logins)
	if err != nil {
		return err
	}
	var reasons []string
	for _, c := range checks {
		if c.Different > 0 {
			reasons = append(reasons, fmt.Sprintf("%q sends another password", c.Name))
		}
	}
	namesAreChecked, names := f.console.Users() != "", namesOf(logins)
	for _, m := range v.MissingLogins() {
		if !namesAreChecked && !m.Anonymous && !slices.Contains(names, m.Name) {
			reasons = append(reasons, fmt.Sprintf("%q is in use, and gets no password", m.Name))
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	const maxReasons = 10
	return admin.NewProblem(http.StatusConflict, "would_lock_out", "this would lock out devices: "+
		strings.Join(reasons[:min(len(reasons), maxReasons)], "; "))
}
