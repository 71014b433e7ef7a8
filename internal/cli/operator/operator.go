// Package operator implements the commands with which operators look at a running broker and act on
// it, such as "unio clients". They ask its admin listener, see package admin/client. Package api
// has what the answers consist of.
package operator

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/lib/processes"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate/installation"
)

// Commands returns the commands. load returns the configuration in a file, exactly as the broker
// would use it.
func Commands(load func(file string) (*config.Config, error)) []*cobra.Command {
	t := &target{load: load}
	all := []*cobra.Command{
		t.top(), t.clients(), t.sessions(), t.kick(), t.ban(), t.retained(), t.trace(),
		userCommand(t),
		t.admin(), t.tenant(), t.thing(), t.cluster(), t.console(), t.status(), t.reload(),
		streamCommand(t), queueCommand(t), delayedCommand(t), rulesCommand(t), retiredCommand(t),
		t.logs(), askCommand(t),
	}
	for _, cmd := range all {
		t.prepare(cmd)
	}
	return all
}

// target is the broker that a command asks, by the flags that all of these commands have.
type target struct {
	load       func(file string) (*config.Config, error)
	configFile string
	socket     string
	url        string
	key        string
	caFile     string
	asJSON     bool
}

// prepare adds the common flags to a command.
func (t *target) prepare(cmd *cobra.Command) {
	fs := cmd.PersistentFlags()
	fs.SortFlags = false
	fs.BoolVar(&t.asJSON, "json", false, "print JSON, one object per line")
	fs.StringVarP(&t.configFile, "config-file", "c", "",
		"connect to the broker that runs with this configuration `FILE`")
	fs.StringVar(&t.socket, "socket", "", "the `PATH` of the broker's admin socket")
	fs.StringVar(&t.url, "url", "",
		"the `URL` of its admin listener, such as http://127.0.0.1:9883; requires an API key")
	fs.StringVar(&t.key, "key", "",
		"the API `KEY`; other users can see it here, so prefer the environment variable UNIO_KEY")
	fs.StringVar(&t.caFile, "cafile", "",
		"a `FILE` with the CA certificates for an https URL; the system's by default")
	cmd.DisableFlagsInUseLine = true
}

// connect finds the broker.
func (t *target) connect() (*client.Client, error) {
	if t.url != "" && (t.socket != "" || t.configFile != "") {
		return nil, exit.Usage(exit.Invalid, errors.New("expected only one of --url, --socket "+
			"and -c"))
	}
	o := client.Options{Socket: t.socket, URL: t.url, CAFile: t.caFile, Key: t.key}
	if t.url != "" && o.Key == "" { // over the socket, the user may do more than a key
		o.Key = os.Getenv("UNIO_KEY")
	}
	var cfg *config.Config
	if t.configFile != "" && o.Socket == "" {
		var err error
		if cfg, err = t.load(t.configFile); err != nil {
			return nil, exit.With(exit.OfConfig(err), err)
		}
		if o.Socket, err = t.configured(cfg); err != nil {
			return nil, err
		}
	}
	c, err := client.New(o)
	switch {
	case err == nil && cfg != nil && o.Socket == "" && runsOther(c, cfg, t.configFile):
		err = fmt.Errorf("the broker at the default admin socket does not run with %s. Give each "+
			"broker its own socket with 'admin_listener 0 PATH'", t.configFile)
	case errors.Is(err, client.ErrNoBroker) && isServiceStopped():
		err = fmt.Errorf("%w. The service is stopped: 'net start unio' starts it. Why it has "+
			"ended is in its log, or in stderr.log beside that", err)
	case errors.Is(err, client.ErrNoBroker) && o.Socket == "":
		err = fmt.Errorf("%w. %s", err, adviceWithoutSocket(cfg != nil))
	case errors.Is(err, client.ErrNotAllowed) && runtime.GOOS == "windows":
		err = fmt.Errorf("%w. Run this in a terminal that you have opened with 'Run as "+
			"administrator', or use --url and an API key", err)
	case errors.Is(err, client.ErrNotAllowed):
		err = fmt.Errorf("%w. Run this as root or as the broker's user, or use --url and an API "+
			"key", err)
	}
	return c, exit.Failed(err)
}

// adviceWithoutSocket says how to reach a broker that runs, but not at a default socket. With
// hasConfig, its configuration is known to name no other one.
func adviceWithoutSocket(hasConfig bool) string {
	const restart = "another broker may have had the socket when it started: restart it, or its " +
		"service"
	if hasConfig {
		return "If one is running, " + restart
	}
	return "If one is running, its configuration may name another socket: -c FILE finds it. Or " +
		restart
}

// isServiceStopped reports whether Windows has Unio's service, and does not run it.
func isServiceStopped() bool {
	process, isInstalled := processes.OfService(installation.ServiceName)
	return isInstalled && process == 0
}

// warnOfIgnoredKey tells a user who has set UNIO_KEY that the command does not run with the rights
// of that key.
func warnOfIgnoredKey(cmd *cobra.Command, t *target) {
	if t.url == "" && t.key == "" && os.Getenv("UNIO_KEY") != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: UNIO_KEY is ignored without --url. This command "+
			"uses the admin socket, which gives full access to the broker.")
	}
}

// configured returns the socket that the configuration names; empty for the usual ones.
func (t *target) configured(cfg *config.Config) (string, error) {
	for i := range cfg.Admin.Listeners {
		if l := &cfg.Admin.Listeners[i]; l.Port == 0 {
			return l.Path, nil
		}
	}
	if cfg.Admin.Off {
		return "", exit.Failed(fmt.Errorf("the broker of %s cannot be reached: it has "+
			"'admin_listener off', and no 'admin_listener 0 PATH'", t.configFile))
	}
	return "", nil
}

// explain says what to do about an error of the broker.
func (t *target) explain(err error) error {
	p, ok := errors.AsType[*client.Problem](err)
	if !ok {
		return exit.Failed(err)
	}
	switch {
	case p.Code == "not_logged_in":
		err = errors.New("the broker requires an API key: set UNIO_KEY in the environment. 'unio " +
			"admin key add' on the broker's host creates one")
	case p.Code == "unknown_key":
		err = errors.New("the broker rejected the API key: it is wrong or has expired")
	case p.Code == "not_allowed" && t.url != "" &&
		strings.HasSuffix(p.Detail, string(accounts.ManageAccounts)):
		err = errors.New("API keys cannot manage operators and keys: run this on the broker's " +
			"host, without --url")
	case p.Code == "invalid": // such as "validation failed: expected length >= 8"
		_, field, _ := strings.Cut(p.Field, ".")
		if text, ok := strings.CutPrefix(p.Detail, "validation failed: "); ok && field != "" {
			err = fmt.Errorf("%s: %s", field, text)
		}
	}
	return exit.Failed(err)
}

// asks returns the function of a command that asks the broker.
func (t *target) asks(
	run func(cmd *cobra.Command, c *client.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		warnOfIgnoredKey(cmd, t)
		c, err := t.connect()
		if err != nil {
			return err
		}
		var once sync.Once // A command may send a request for each of its arguments.
		c.Warn = func(text string) { once.Do(func() { warn(cmd, printable(text)) }) }
		return t.explain(run(cmd, c, args))
	}
}

// writeJSON writes each value as one line.
func writeJSON[T any](w io.Writer, all ...T) error {
	out := bufio.NewWriter(terminal.Escaping(w))
	for _, v := range all {
		if err := jsonout.Write(out, v); err != nil {
			return err
		}
	}
	return out.Flush()
}
