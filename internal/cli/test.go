package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/mqttscript"
)

// statusUsage is the exit status of unio test for wrong usage, which includes a mistake in a
// script. The status exit.Failure says that a script failed, or that the broker cannot be reached.
const statusUsage = 2

// statusSkipped is the exit status of unio test if it has skipped all scripts, so that nothing was
// tested. Automake and Meson use the same number.
const statusSkipped = 77

// testRun is one call of unio test.
type testRun struct {
	out      io.Writer
	target   mqttscript.TCP
	runner   mqttscript.Runner
	versions []mqtt.Version
	verbose  bool
	json     bool
	progress *terminal.Progress
	results  []mqttscript.Result
}

// testCommand returns the command "unio test", which runs .mqtt scripts against any broker.
func testCommand() *cobra.Command {
	var (
		run      testRun
		junit    string
		versions []string
	)
	cmd := &cobra.Command{
		Use:   "test --broker HOST:PORT [PATH...]",
		Short: "Run .mqtt scripts against any broker",
		Long: `Test runs the .mqtt scripts given, or those in the directories given, against a
broker and reports each that fails, with the packets actually received. Without PATH it
runs those in testdata.

The broker should be empty, and allow anonymous clients. A script that needs what
the broker does not offer, or control over it, is skipped. Scripts that wait run at
the same time, with a prefix before their client ids and topics.

The exit status is 0 if no script failed, 1 if one did or the broker cannot be reached,
2 for wrong usage or an error in a script, and 77 if all scripts were skipped.`,
		Example: "  unio test --broker 127.0.0.1:1883 --version 5 testdata",
		RunE: func(cmd *cobra.Command, args []string) error {
			run.out, run.progress = cmd.OutOrStdout(), terminal.NewProgress(cmd.ErrOrStderr())
			if err := run.setVersions(versions); err != nil {
				return exit.Usage(statusUsage, err)
			}
			return run.do(cmd.Context(), args, junit)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&run.target.Address, "broker", "",
		"the broker's `HOST:PORT` (port 1883 if left out)")
	flags.StringSliceVar(&versions, "version", nil,
		"run as clients of `VERSION` 3.1, 3.1.1 or 5 only; may be repeated")
	flags.DurationVar(&run.runner.Timeout, "timeout", mqttscript.DefaultTimeout,
		"how long an expected packet may take")
	flags.DurationVar(&run.runner.MaxWait, "max-wait", time.Minute,
		"skip scripts that wait longer than this in total")
	flags.StringSliceVar(&run.target.Offered, "offers", nil,
		"the broker's features that scripts may need, as `NAME,...`")
	flags.BoolVar(&run.runner.SilentClose, "silent-close", false,
		"accept a close without the DISCONNECT or refusing CONNACK expected before it")
	flags.StringVar(&junit, "junit", "", "also write a JUnit XML report to `FILE`")
	flags.BoolVar(&run.json, "json", false, "print only results, one JSON object per line")
	flags.BoolVarP(&run.verbose, "verbose", "v", false,
		"report every script, not only those that fail or are skipped")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		return exit.Usage(statusUsage, err)
	})
	return cmd
}

func (t *testRun) setVersions(names []string) error {
	for _, name := range names {
		vs, err := mqttscript.ParseVersion(name)
		if err != nil {
			return err
		}
		t.versions = append(t.versions, vs...)
	}
	if len(names) == 0 {
		t.versions = []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5}
	}
	return nil
}

func (t *testRun) do(ctx context.Context, paths []string, junit string) error {
	if err := t.checkBroker(); err != nil {
		return exit.Usage(statusUsage, err)
	}
	scripts, err := loadScripts(paths)
	if err != nil {
		return exit.With(statusUsage, err)
	}
	conn, err := t.target.Dial(ctx)
	if err != nil {
		return exit.With(exit.Failure, fmt.Errorf("reach the broker: %w", err))
	}
	_ = conn.Close() // it only showed that the broker can be reached
	t.runAll(ctx, scripts)
	if junit != "" {
		if err := t.writeJUnit(junit); err != nil {
			return exit.With(exit.Failure, err)
		}
	}
	return t.conclude(ctx)
}

// checkBroker requires --broker, and adds the port 1883 to an address without a port.
func (t *testRun) checkBroker() error {
	if t.target.Address == "" {
		return errors.New("--broker HOST:PORT is missing")
	}
	if _, _, err := net.SplitHostPort(t.target.Address); err != nil {
		t.target.Address = net.JoinHostPort(t.target.Address, "1883")
	}
	return nil
}

// hostFS is the whole file system. Unlike os.DirFS it accepts every path that the system accepts.
type hostFS struct{}

func (hostFS) Open(name string) (fs.File, error) { return os.Open(name) }

func loadScripts(paths []string) ([]*mqttscript.Script, error) {
	if len(paths) == 0 {
		paths = []string{"testdata"}
		if _, err := os.Stat(paths[0]); err != nil {
			return nil,
				errors.New("which scripts? Give files or folders; there is no folder testdata here")
		}
	}
	return mqttscript.Load(hostFS{}, paths...)
}

// runAll runs the scripts and reports each result.
func (t *testRun) runAll(ctx context.Context, scripts []*mqttscript.Script) {
	runs := 0
	for _, s := range scripts {
		for _, v := range t.versions {
			if s.For(v) {
				runs++
			}
		}
	}
	show := func() { t.progress.Show(fmt.Sprintf("%d of %d done", len(t.results), runs)) }
	show()
	t.runner.RunAll(ctx, scripts, t.versions, &t.target, func(r mqttscript.Result) {
		t.progress.Clear()
		t.report(r)
		show()
	})
	t.progress.Clear()
	slices.SortStableFunc(t.results, func(a, b mqttscript.Result) int {
		return cmp.Or(cmp.Compare(a.Script.Name, b.Script.Name), cmp.Compare(a.Version, b.Version))
	})
}

func (t *testRun) report(r mqttscript.Result) {
	t.results = append(t.results, r)
	switch {
	case t.json:
		_ = json.NewEncoder(t.out).Encode(r) // as for text, nobody is told that nobody reads it
	case r.Status == mqttscript.Failed:
		fmt.Fprintln(t.out, r.Transcript())
	case r.Status == mqttscript.Skipped || t.verbose:
		fmt.Fprintln(t.out, r)
	}
}

// conclude prints the totals. It returns an error if a script failed, if not all scripts were run,
// or if all were skipped.
func (t *testRun) conclude(ctx context.Context) error {
	failed, skipped := 0, 0
	for _, v := range t.versions {
		count := map[mqttscript.Status]int{}
		for _, r := range t.results {
			if r.Version == v {
				count[r.Status]++
			}
		}
		failed += count[mqttscript.Failed]
		skipped += count[mqttscript.Skipped]
		if !t.json {
			fmt.Fprintf(t.out, "MQTT %-5s  %3d ok, %d failed, %d skipped\n",
				mqttscript.VersionName(v), count[mqttscript.Passed], count[mqttscript.Failed],
				count[mqttscript.Skipped])
		}
	}
	if err := ctx.Err(); err != nil {
		return exit.With(exit.Failure, fmt.Errorf("not all scripts were run: %w", err))
	}
	switch {
	case failed == 1:
		return exit.With(exit.Failure, errors.New("1 script failed"))
	case failed > 1:
		return exit.With(exit.Failure, fmt.Errorf("%d scripts failed", failed))
	case skipped == len(t.results):
		return exit.With(statusSkipped, errors.New("all scripts were skipped"))
	}
	return nil
}

func (t *testRun) writeJUnit(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	if err := mqttscript.WriteJUnit(f, "unio test", t.results); err != nil {
		_ = f.Close() // the first error counts
		return err
	}
	return f.Close()
}
