// Package passwd is the command "unio passwd", which edits password files.
package passwd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/scram"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
)

// statusMismatch is the exit status of unio passwd if the user types two different passwords. For
// every other error, wrong usage included, the status is exit.Failure.
const statusMismatch = 2

// scramHash is the value of -H for SCRAM credentials. They are in a file of their own, not in the
// password file.
const scramHash = "scram"

// call is one call of unio passwd.
type call struct {
	create, batch, remove, upgrade bool
	hash                           string
	iterations                     int
	hasIterations                  bool // -I was given
	algorithm                      auth.Algorithm
	in                             io.Reader
	out, errOut                    io.Writer
	placesOf                       func(file, name string) string
}

// Command returns the command "unio passwd", which edits password files. Its flags, texts and exit
// statuses are those of mosquitto_passwd. placesOf returns where the running broker that uses a
// file has a username, or "".
func Command(placesOf func(ctx context.Context, file, name string) string) *cobra.Command {
	var p call
	cmd := &cobra.Command{
		Use: `passwd [-H HASH] [-I ITERATIONS] [-c | -D] FILE USERNAME
  unio passwd [-H HASH] [-I ITERATIONS] [-c] -b FILE USERNAME PASSWORD
  unio passwd [-H HASH] [-I ITERATIONS] -U FILE`,
		Short: "Edit a password file",
		Long: `Passwd sets a user's password in a password file, and adds the user if needed. It
prompts for the password twice. The file - is standard output, with -c only. A running
broker uses the file after 'unio reload'.

A file that Mosquitto can read stays so: it gets sha512-pbkdf2 hashes. Any other file
and a new one get argon2id hashes, which only Unio reads.`,
		Example: `  unio passwd -c passwords ann  # create the file, with one user
  unio passwd passwords bob     # add a user, or change the password
  unio passwd -D passwords bob  # delete the user`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			p.in, p.out, p.errOut = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
			p.placesOf = func(file, name string) string {
				return placesOf(cmd.Context(), file, name)
			}
			if len(args) == 0 && cmd.Flags().NFlag() == 0 {
				// an error would be about the terminal; the exit status reports the wrong usage
				_ = cmd.Help()
				return exit.Reported(exit.Failure)
			}
			p.hasIterations = cmd.Flags().Changed("iterations")
			if p.hash == scramHash && !p.hasIterations {
				p.iterations = scram.DefaultIterations
			}
			return p.run(args)
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.SetInterspersed(false) // a password may begin with a dash
	fs.BoolVarP(&p.batch, "batch", "b", false,
		"take the password from the command line, where others may see it")
	fs.BoolVarP(&p.create, "create", "c", false,
		"create the file; other users of an existing one move to FILE"+copySuffix)
	fs.BoolVarP(&p.remove, "delete", "D", false, "delete the user")
	fs.BoolVarP(&p.upgrade, "upgrade", "U", false,
		"hash the plain-text passwords in the file")
	fs.StringVarP(&p.hash, "hash", "H", "",
		"hash with `HASH`: argon2id, sha512-pbkdf2, sha512; scram for an auth_scram_file")
	fs.IntVarP(&p.iterations, "iterations", "I", auth.DefaultIterations,
		"`NUMBER` of iterations for sha512-pbkdf2 or scram; 10000 by default for scram")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		return exit.Usage(exit.Failure, err)
	})
	return cmd
}

func (p *call) run(args []string) error {
	err := p.check(args)
	switch {
	case err != nil:
		return exit.Usage(exit.Failure, err)
	case p.upgrade:
		err = p.upgradeFile(args[0])
	case p.remove:
		err = p.deleteUser(args[0], args[1])
	default:
		err = p.setPassword(args)
	}
	return exit.Failed(err)
}

// check returns an error for flags and arguments that cannot be used together.
func (p *call) check(args []string) error {
	for _, pair := range [...]struct {
		both bool
		text string
	}{
		{p.create && p.remove, "-c and -D"},
		{p.create && p.upgrade, "-c and -U"},
		{p.remove && p.upgrade, "-D and -U"},
		{p.remove && p.batch, "-b and -D"},
		{p.upgrade && p.hash == scramHash, "-U and -H scram"},
	} {
		if pair.both {
			return fmt.Errorf("%s cannot be used together", pair.text)
		}
	}
	if p.iterations < 1 {
		return errors.New("number of iterations must be > 0")
	}
	if p.hash != scramHash && p.hash != "" {
		var err error
		if p.algorithm, err = auth.ParseAlgorithm(p.hash); err != nil {
			return err
		}
	}
	want := []string{"FILE", "USERNAME"}
	switch {
	case p.upgrade:
		want = want[:1]
	case p.batch:
		want = append(want, "PASSWORD")
	}
	if len(args) != len(want) {
		return fmt.Errorf("expected %s, not %d arguments", strings.Join(want, " "), len(args))
	}
	if len(args) > 1 {
		return auth.CheckName(args[1])
	}
	return nil
}

func (p *call) upgradeFile(path string) error {
	unlock, err := files.Lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	e, err := p.open(path)
	if err != nil {
		return err
	}
	if p.hash == "" {
		p.algorithm = e.Algorithm()
	}
	hash := func(password []byte) (*auth.Hash, error) {
		return auth.NewHash(p.algorithm, p.iterations, password)
	}
	if _, err := e.Upgrade(hash); err != nil {
		return err
	}
	return p.save(e, path)
}

func (p *call) deleteUser(path, user string) error {
	unlock, err := files.Lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	e, err := p.open(path)
	if err != nil {
		return err
	}
	if !e.Delete(user) {
		fmt.Fprintf(p.errOut, "Warning: User %s not found in password file.\n", user)
		p.sayWhere(path, user)
		return exit.Reported(exit.Failure)
	}
	return p.save(e, path)
}

// sayWhere helps to delete a user who is not in the file.
func (p *call) sayWhere(path, user string) {
	where := "No running broker was found that has this user. An added device is in the console, " +
		"and other users may be in dynamic security"
	if places := p.placesOf(path, user); places != "" {
		where = "The running broker has this user in " + places
	}
	fmt.Fprintf(p.errOut, "%s. 'unio user remove' deletes a user from all of the broker's places.\n",
		where)
}

func (p *call) setPassword(args []string) error {
	path, user := args[0], args[1]
	toStdout := p.create && path == "-"
	if !p.create && !p.batch { // Nobody should type a password in vain.
		if _, err := p.open(path); err != nil {
			return err
		}
	}
	var password []byte
	if p.batch {
		password = []byte(args[2])
	} else {
		prompts := p.out
		if toStdout { // standard output gets the file and nothing else
			prompts = p.errOut
		}
		var err error
		password, err = ask.Twice(p.in, prompts)
		if errors.Is(err, ask.ErrMismatch) {
			return exit.With(statusMismatch, err)
		}
		if err != nil {
			return err
		}
	}
	if len(password) > ask.MaxPassword {
		return fmt.Errorf("password must be less than %d characters long", ask.MaxPassword+1)
	}
	if !toStdout {
		p.followFile(path, user)
	}
	h, err := p.hashed(password)
	if err != nil {
		return err
	}
	unlock, err := files.Lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	e := auth.NewEditor(path)
	if !p.create {
		e, err = p.open(path)
		if err != nil {
			return err
		}
	}
	if p.hash == scramHash {
		scram.AddSecret(e)
	}
	added, err := e.Set(user, h)
	if err != nil {
		return err
	}
	if toStdout {
		_, err = e.WriteTo(p.out)
		return err
	}
	if p.create {
		p.keepOtherUsers(path, user)
	}
	if err := p.save(e, path); err != nil {
		return err
	}
	what := "Updating"
	if added {
		what = "Adding"
	}
	fmt.Fprintf(p.out, "%s password for user %s\n", what, user)
	return nil
}

// followFile takes the algorithm and the iterations that no flag gives from a file, which may not
// exist.
func (p *call) followFile(path, user string) {
	e, err := auth.OpenEditor(path)
	if err != nil {
		return
	}
	if p.hash == "" {
		p.algorithm = e.Algorithm()
	}
	if !p.hasIterations && p.hash != scramHash {
		p.iterations = e.HashOf(user).NextIterations()
	}
}

func (p *call) hashed(password []byte) (fmt.Stringer, error) {
	if p.hash == scramHash {
		return scram.NewCredentials(p.iterations, password)
	}
	return auth.NewHash(p.algorithm, p.iterations, password)
}

func (p *call) open(path string) (*auth.Editor, error) {
	e, err := auth.OpenEditor(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("unable to open password file %s: there is none; -c creates it: unio passwd -c %[1]s USERNAME", path)
	}
	if err != nil {
		return nil, fmt.Errorf("unable to open password file %s: %w", path, files.Explain(err))
	}
	return e, nil
}

func (p *call) save(e *auth.Editor, path string) error {
	_, before := os.Stat(path)
	err := e.Save()
	if err == nil && errors.Is(before, os.ErrNotExist) {
		err = account.Share(path, p.errOut)
	}
	if err != nil {
		return fmt.Errorf("unable to write password file %s: %w", path, files.Explain(err))
	}
	return nil
}
