package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
)

// removeUserCommand returns the command "unio user remove".
func removeUserCommand(t *target) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Delete a login, with its sessions and delayed messages",
		Long: `Remove deletes the user NAME from the console, the password files and dynamic security,
wherever it is. It ends the user's sessions with their queued messages and delayed wills, and
cancels its delayed messages. An added device also loses its lines in the rules. Retained
messages and streams stay.

For a user that you have deleted from a file yourself, it ends what is left.`,
		Example: "  unio user remove kitchen",
		PreRunE: expectName,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			u := &userChange{target: t, cmd: cmd, client: c, name: args[0]}
			return u.remove()
		}),
	}
}

// userPasswordCommand returns the command "unio user passwd".
func userPasswordCommand(t *target) *cobra.Command {
	return &cobra.Command{
		Use: "passwd NAME", Short: "Set another password, and disconnect the clients with the old one",
		Long: `Passwd asks for a new password of the user NAME, and sets it in the console, the password
files and dynamic security, wherever the user is. If standard input is not a terminal, its
first line is the password.`,
		Example: "  unio user passwd kitchen",
		PreRunE: expectName,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			u := &userChange{target: t, cmd: cmd, client: c, name: args[0]}
			return u.setPassword()
		}),
	}
}

func expectName(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return exit.Usage(exit.Invalid, errors.New("expected one NAME"))
	}
	return nil
}

// userChange is one call of a command that changes a user in all places that have it.
type userChange struct {
	*target
	cmd    *cobra.Command
	client *client.Client
	name   string
	// ended is what the last request has ended with the user.
	ended removal.Ended
}

func (u *userChange) remove() error {
	found, err := findUser(u.cmd.Context(), u.client, u.name)
	if err != nil {
		return err
	}
	inFile := func(file string) error {
		query := url.Values{"file": {file}, "name": {u.name}}
		return u.client.Do(u.cmd.Context(), http.MethodDelete, "/users", query, nil, &u.ended)
	}
	// The lines of a device, and the sessions of any user, may have outlived the login.
	switch {
	case len(found.Places) > 0:
	case found.Device:
		console := access.UserPlace{Backend: auth.PasswordFileName, File: access.ConsoleFile}
		found.Places = append(found.Places, console)
	case len(found.Failed) == 0 && inFile(access.ConsoleFile) == nil:
		return u.reportEnded(u.cmd, &outcome{ID: u.name, Result: "has no login"}, u.ended)
	}
	return u.apply(found, "removed from", inFile, map[string]any{"command": "deleteClient"})
}

// reportEnded reports an outcome with what has ended. It fails if some of that may be left.
func (t *target) reportEnded(cmd *cobra.Command, o *outcome, ended removal.Ended) error {
	if ended.Sessions+ended.Delayed > 0 {
		o.Ended = &ended
	}
	if err := t.report(cmd, o); err != nil || ended.Incomplete == "" {
		return err
	}
	return fmt.Errorf("sessions or delayed messages of %q may be left: %s. Repeat the command", o.ID,
		printable(ended.Incomplete))
}

func (u *userChange) setPassword() error {
	found, err := findUser(u.cmd.Context(), u.client, u.name)
	if err != nil {
		return err
	}
	var password []byte
	if slices.ContainsFunc(found.Places, isChangeable) { // Nobody should type a password in vain.
		password, err = ask.Password(u.cmd.InOrStdin(), u.cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		if len(password) == 0 || !utf8.Valid(password) {
			return exit.With(exit.Invalid, errors.New("expected a password in UTF-8"))
		}
	}
	inFile := func(file string) error {
		user := map[string]string{"file": file, "name": u.name, "password": string(password)}
		return u.client.Do(u.cmd.Context(), http.MethodPut, "/users", nil, user, nil)
	}
	command := map[string]any{"command": "setClientPassword", "password": string(password)}
	return u.apply(found, "has a new password in", inFile, command)
}

func isChangeable(place access.UserPlace) bool { return place.File != "" }

// apply makes a change in each place, also if it fails in another one. command is the change for
// dynamic security.
func (u *userChange) apply(
	found *access.UserPlaces, done string, inFile func(file string) error, command map[string]any,
) error {
	if len(found.Places) == 0 {
		return fmt.Errorf("the broker has no user %q, apart from those of tenants%s", u.name, doubtsOf(found))
	}
	var failures error
	isDynamicDone := false
	for _, place := range found.Places {
		var err error
		u.ended = removal.Ended{}
		switch {
		case place.Backend == auth.PasswordFileName:
			err = inFile(place.File)
		case place.Backend == access.DynamicSecurityName && !isDynamicDone:
			isDynamicDone = true // The admin API reaches only one file of dynamic security.
			err = u.runDynamic(command)
		default:
			err = fmt.Errorf("%s has the user %q, and this command cannot change it there. Do "+
				"that, and then 'unio reload' disconnects its clients", place, u.name)
		}
		if err == nil {
			o := &outcome{ID: u.name, Result: done + " " + place.String()}
			err = u.reportEnded(u.cmd, o, u.ended)
		}
		failures = errors.Join(failures, err)
	}
	if len(found.Failed) > 0 {
		warn(u.cmd, "The name may also be in "+printable(strings.Join(found.Failed, "; ")))
	}
	return failures
}

// runDynamic runs a command of dynamic security about the user.
func (u *userChange) runDynamic(command map[string]any) error {
	command["username"] = u.name
	answer := struct {
		Responses []struct{ Error string }
		Ended     *removal.Ended
	}{Ended: &u.ended}
	err := u.client.Do(u.cmd.Context(), http.MethodPost, "/dynamic-security", nil,
		map[string]any{"commands": []any{command}}, &answer)
	if err == nil && len(answer.Responses) > 0 && answer.Responses[0].Error != "" {
		return fmt.Errorf("dynamic security: %s", answer.Responses[0].Error)
	}
	return err
}

// doubtsOf returns a sentence about the backends that may have a name nevertheless, or "".
func doubtsOf(found *access.UserPlaces) string {
	all := slices.Concat(found.Unasked, found.Failed)
	if len(all) == 0 {
		return ""
	}
	return ". These backends could not be asked: " + printable(strings.Join(all, "; "))
}

func findUser(ctx context.Context, c *client.Client, name string) (*access.UserPlaces, error) {
	found := new(access.UserPlaces)
	return found, c.Do(ctx, http.MethodGet, "/users/places", url.Values{"name": {name}}, nil, found)
}

// locateTimeout is how long PlacesOfUser waits for a broker.
const locateTimeout = 2 * time.Second

// PlacesOfUser asks a running broker where a username has a login, and returns that as a part of a
// sentence. It tries the broker of each configuration file, where "" is that at the usual sockets.
// The result is empty if there is no such place, or no broker answers.
func PlacesOfUser(
	ctx context.Context, load func(string) (*config.Config, error), name string, files ...string,
) string {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	for _, file := range files {
		c, err := (&target{load: load, configFile: file}).connect()
		if err != nil {
			continue
		}
		if found, err := findUser(ctx, c, name); err == nil {
			return found.String()
		}
	}
	return ""
}
