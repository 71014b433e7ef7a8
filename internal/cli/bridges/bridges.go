// Package bridges implements the command "unio bridge", which shows and tests the connections of a
// broker to other brokers.
package bridges

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/cli/operator"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate/installation"
	"github.com/uniomq/unio/store/disk"
)

// adminTimeout is how long list waits for the admin listener if it can also ask at the store.
const adminTimeout = 5 * time.Second

// flags are the flags of all subcommands.
type flags struct {
	load       func(file string) (*config.Config, error)
	configFile string
	asJSON     bool
	admin      operator.Target
}

// Command returns the command "unio bridge". load returns the configuration in a file, exactly as
// the broker would use it.
func Command(load func(file string) (*config.Config, error)) *cobra.Command {
	f := &flags{load: load}
	cmd := &cobra.Command{
		Use:   "bridge {list | {test | drop | letters | retry | discard} NAME} [-c FILE]",
		Short: "Show and test the connections to other brokers",
		Long: `Bridge is about the bridges of a configuration, which begin with a line "connection NAME".
List asks the running broker what they do. Test connects by itself, and says step by step
what works. Drop removes a message that holds up the others. Letters shows the messages that
the remote broker has refused, retry sends them again, and discard deletes them.`,
		Args:                  exit.NoArguments,
		DisableFlagsInUseLine: true,
		RunE:                  exit.NoSubcommand,
	}
	cmd.PersistentFlags().StringVarP(&f.configFile, "config-file", "c",
		installation.System().ConfigFile(), "the broker's configuration `FILE`")
	cmd.AddCommand(f.list(), f.test(), f.drop())
	cmd.AddCommand(operator.BridgeLetters(load)...)
	return cmd
}

func (f *flags) read() (*config.Config, error) {
	cfg, err := f.load(f.configFile)
	if err != nil {
		return nil, exit.With(exit.OfConfig(err), err)
	}
	return cfg, nil
}

// hasFile reports whether the command goes by a configuration file.
func (f *flags) hasFile(cmd *cobra.Command) bool {
	_, err := os.Stat(f.configFile)
	given := cmd.Flags().Changed("config-file")
	return !f.admin.Named() && (given || !errors.Is(err, fs.ErrNotExist))
}

// lacks returns the error for a configuration without a bridge.
func (f *flags) lacks(cfg *config.Config, name string) error {
	if len(cfg.Bridges) == 0 {
		return exit.With(exit.Invalid, fmt.Errorf("%s has no bridge; one begins with a line "+
			"'connection NAME'", f.configFile))
	}
	var names []string
	for _, b := range cfg.Bridges {
		names = append(names, b.Name)
	}
	return exit.With(exit.Invalid, fmt.Errorf("there is no bridge %s in %s; it has %s",
		name, f.configFile, strings.Join(names, ", ")))
}

func (f *flags) list() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [-c FILE | --socket PATH | --url URL] [--json]",
		Short:   "Show what the bridges of a running broker do",
		Example: "  unio bridge list -c /etc/unio/unio.conf",
		Args:    exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := f.ask(cmd)
			if err != nil {
				return err
			}
			return exit.Failed(f.print(cmd, answer))
		},
	}
	cmd.Flags().BoolVar(&f.asJSON, "json", false, "print all numbers, as JSON")
	f.admin.AddFlags(cmd)
	return cmd
}

// ask returns the bridges of the running broker.
func (f *flags) ask(cmd *cobra.Command) ([]bridge.Status, error) {
	file := ""
	if f.hasFile(cmd) {
		cfg, err := f.read()
		switch {
		case err != nil:
			return nil, err
		case len(cfg.Bridges) == 0: // the console may have made some
			all, err := f.askNode(cmd.Context(), cfg)
			if len(all) > 0 || err == nil && jsonout.Reshaped(cmd) {
				return all, nil
			}
			return nil, f.lacks(cfg, "")
		case cfg.Persistence:
			if all, err := f.askNode(cmd.Context(), cfg); err == nil {
				return all, nil
			}
			return f.askStore(cfg)
		default:
			file = f.configFile
		}
	}
	var list struct{ Items []bridge.Status }
	err := f.admin.Ask(f.load, file, func(c *client.Client) error {
		return c.Do(cmd.Context(), http.MethodGet, "/bridges", nil, nil, &list)
	})
	return list.Items, err
}

// askNode returns the bridges as the node that runs with cfg sees them, in the order of cfg.
func (f *flags) askNode(ctx context.Context, cfg *config.Config) ([]bridge.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	var list struct{ Items []bridge.Status }
	err := f.admin.Ask(f.load, f.configFile, func(c *client.Client) error {
		var nodes struct{ Items []api.Node }
		err := c.Do(ctx, http.MethodGet, "/nodes", nil, nil, &nodes)
		here := slices.IndexFunc(nodes.Items, func(n api.Node) bool { return n.Here })
		if err != nil || here < 0 {
			return client.ErrNoBroker
		}
		query := url.Values{"node": {nodes.Items[here].ID}}
		return c.Do(ctx, http.MethodGet, "/bridges", query, nil, &list)
	})
	slices.SortStableFunc(list.Items, func(a, b bridge.Status) int {
		return index(cfg, a.Name) - index(cfg, b.Name)
	})
	return list.Items, err
}

// askStore asks at the socket of the store, for a broker whose admin socket cannot be reached.
func (f *flags) askStore(cfg *config.Config) (all []bridge.Status, err error) {
	answer, err := disk.Ask(cfg.StorePath(), bridge.Question)
	if errors.Is(err, disk.ErrNoBackups) {
		err = fmt.Errorf("no broker runs with %s, or this user may not ask it", f.configFile)
	}
	if err == nil {
		err = json.Unmarshal(answer, &all)
	}
	return all, exit.Failed(err)
}

// index returns the position of a bridge in cfg, or -1.
func index(cfg *config.Config, name string) int {
	return slices.IndexFunc(cfg.Bridges, func(b config.Bridge) bool { return b.Name == name })
}

// print prints the bridges as a table, or as JSON.
func (f *flags) print(cmd *cobra.Command, all []bridge.Status) error {
	if jsonout.Reshaped(cmd) {
		for i := range all {
			if err := jsonout.Write(cmd.OutOrStdout(), &all[i]); err != nil {
				return err
			}
		}
		return nil
	}
	out := terminal.Escaping(cmd.OutOrStdout()) // A cause may quote the remote broker.
	if f.asJSON {
		return json.NewEncoder(out).Encode(all)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w,
		"NAME\tSTATE\tSINCE\tADDRESS\tQUEUE\tAGE\tSENT\tRECEIVED\tDROPPED\tDEAD LETTERS\tCAUSE")
	for _, s := range all {
		dropped := s.DroppedLetters
		for _, n := range s.Dropped {
			dropped += n
		}
		if s.State == bridge.Elsewhere && s.Node != "" { // only that node has the numbers
			fmt.Fprintf(w, "%s\truns on %s%s\t%s\n", s.Name, s.Node, strings.Repeat("\t-", 8),
				cmp.Or(s.Summary, s.Cause))
			continue
		}
		since := s.Since
		if !s.DownSince.IsZero() {
			since = s.DownSince
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%.0fs\t%d\t%d\t%d\t%d\t%s\n", s.Name, s.State,
			since.Local().Format(time.DateTime), s.Address, s.Queue, s.Age, s.MessagesOut,
			s.MessagesIn, dropped, s.DeadLetters, troubleOf(&s))
	}
	return w.Flush()
}

// troubleOf returns the column CAUSE.
func troubleOf(s *bridge.Status) string {
	all := []string{cmp.Or(s.Summary, s.Cause), s.Refusals()}
	if s.Behind != nil {
		all = append(all, s.Behind.Text)
	}
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

func (f *flags) test() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test NAME [-c FILE | --socket PATH | --url URL]",
		Short: "Connect as a bridge would, and say step by step what works",
		Long: `Test connects to each address of the bridge: DNS, TCP, TLS, MQTT, and a subscription for
each topic that comes in. It adds "-test" to the client id, so a bridge that runs goes on. It
publishes nothing. If the configuration file lacks the bridge, the running broker tests it.`,
		Args: exit.Arguments("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !f.hasFile(cmd) {
				return f.testThere(cmd, "", args[0])
			}
			cfg, err := f.read()
			if err != nil {
				return err
			}
			i := index(cfg, args[0])
			switch {
			case i < 0 && f.runs(cmd.Context(), cfg, args[0]):
				return f.testThere(cmd, f.configFile, args[0])
			case i < 0:
				return f.lacks(cfg, args[0])
			}
			return f.testHere(cmd, &cfg.Bridges[i])
		},
	}
	jsonout.AddFlag(cmd, &f.asJSON)
	f.admin.AddFlags(cmd)
	return cmd
}

// runs reports whether the broker of cfg runs, and has a bridge.
func (f *flags) runs(ctx context.Context, cfg *config.Config, name string) bool {
	all, _ := f.askNode(ctx, cfg) // then it has none
	return slices.ContainsFunc(all, func(b bridge.Status) bool { return b.Name == name })
}

// testHere tests a bridge from this process. Without JSON, each step is shown as soon as it ends.
func (f *flags) testHere(cmd *cobra.Command, b *config.Bridge) error {
	var steps strings.Builder
	out := cmd.OutOrStdout()
	if f.asJSON {
		out = &steps
	}
	ok := bridge.Test(cmd.Context(), b, out) == nil
	return f.report(cmd, bridge.Report{OK: ok, Steps: steps.String()})
}

// report prints the result of a test. It returns an error if the test has failed.
func (f *flags) report(cmd *cobra.Command, r bridge.Report) (err error) {
	if f.asJSON {
		err = jsonout.Write(cmd.OutOrStdout(), r)
	} else {
		_, err = fmt.Fprint(cmd.OutOrStdout(), r.Steps)
	}
	if err == nil && !r.OK {
		return exit.Reported(exit.Failure)
	}
	return exit.Failed(err)
}

// testThere has the running broker test a bridge.
func (f *flags) testThere(cmd *cobra.Command, file, name string) error {
	var r bridge.Report
	err := f.admin.Ask(f.load, file, func(c *client.Client) error {
		path := "/bridges/" + url.PathEscape(name) + "/test"
		return c.Do(cmd.Context(), http.MethodPost, path, nil, nil, &r)
	})
	if err != nil {
		return err
	}
	return f.report(cmd, r)
}
