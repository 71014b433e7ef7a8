// Command compare measures Unio and other brokers on this machine. It writes the results to
// docs/benchmarks, as tables and as charts in SVG.
//
//	go run ./bench/compare [-quick] [-peers LIST]   # the comparison: README.md
//	go run ./bench/compare -growth [-quick]         # how costs grow, and fairness: growth.md
//	go run ./bench/compare -durable [-quick]        # what durability costs: durable.md
//	go run ./bench/compare -second [-quick]         # with load tools of other projects: second.md
//	go run ./bench/compare -all -results FOLDER     # all four pages, from one build
//	go run ./bench/compare -before FILE -rounds 10  # against an earlier build: standard output
//
// With -only TEXT, it measures only a part. With -broker and -config, it measures any broker that a
// command line starts. With -results, it can be stopped and continued. See docs/bench-compare.md.
//
// Every measurement starts a new process of the broker. The broker runs on one core, and the load,
// unio bench, on another. All brokers are measured in turn, and then all of them again: A B C A B
// C. Each figure is the median. The file peers.go has the configuration of each broker, and the
// report shows it. The report also lists brokers that are not installed.
//
// The command needs Linux and taskset. The file peers.go says what it needs for each broker. It
// installs only aedes, with npm, in the folder of its package.json.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// settings are the values of the flags.
type settings struct {
	quick, growth, durable, second, all bool
	peers, only, before                 string
	given, configs                      []string // of -broker and -config
	out, resultsDir, again              string
	rounds, longRounds, latencyRounds   int
	brokerCore, loadCore                int
	log                                 io.Writer
}

// lab holds everything that the measurements need.
type lab struct {
	settings
	work    string   // a temporary folder
	unio    string   // the binary of unio, which is a broker and also the load program
	peers   []*peer  // Unio is the first
	gone    []string // the missing brokers, each with the reason
	results *results
	matched bool          // a scenario of the current page has the text of -only in its name
	ports   testenv.Ports // reserved until the program ends
	// passwordFile returns the path of the password file. Its first call writes the file.
	passwordFile func() (string, error)
}

func main() {
	var s settings
	flag.BoolVar(&s.quick, "quick", false, "one round of short runs, to see that everything works")
	flag.BoolVar(&s.growth, "growth", false, "measure growth and fairness instead")
	flag.BoolVar(&s.durable, "durable", false, "measure what durability costs instead")
	flag.BoolVar(&s.second, "second", false, "have other people's load tools measure instead")
	flag.BoolVar(&s.all, "all", false, "write all four pages")
	flag.StringVar(&s.peers, "peers", "", "only these, with commas between; unio is always one")
	flag.Func("broker", "measure the broker `'NAME VERSION=COMMAND'`; may be repeated",
		appendTo(&s.given))
	flag.Func("config", "`NAME=FILE` is the template of the configuration of a -broker",
		appendTo(&s.configs))
	flag.StringVar(&s.only, "only", "", "only scenarios whose names contain `TEXT`")
	flag.StringVar(&s.before, "before", "", "compare with the earlier unio in `FILE` instead")
	flag.StringVar(&s.out, "out", "docs/benchmarks", "write to `FOLDER`")
	flag.StringVar(&s.resultsDir, "results", "",
		"keep the build and each run's result in `FOLDER`, and continue what is there")
	flag.StringVar(&s.again, "again", "",
		"with -results, measure the scenarios whose names contain `TEXT` again")
	flag.IntVar(&s.rounds, "rounds", 3, "how often to repeat everything")
	flag.IntVar(&s.longRounds, "long-rounds", 3, "how often at most to repeat the long loads")
	flag.IntVar(&s.latencyRounds, "latency-rounds", 9,
		"how often at least to repeat the loads of README.md with a p99, except the long ones")
	flag.IntVar(&s.brokerCore, "broker-core", 0, "pin brokers to this `CORE`")
	flag.IntVar(&s.loadCore, "load-core", 1, "pin the load to this `CORE`")
	flag.Parse()
	s.log = os.Stderr
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals()...)
	defer stop()
	if err := run(ctx, s, flag.Args()); err != nil {
		if ctx.Err() != nil {
			err = s.stopped()
		}
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// stopSignals returns the signals after which the program ends its brokers and removes its files.
func stopSignals() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // Under nohup, the program must go on.
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// stopped returns the error for a run that a signal has ended.
func (s *settings) stopped() error {
	if s.resultsDir == "" {
		return errors.New("stopped; to be able to continue a run, start it with -results FOLDER")
	}
	return fmt.Errorf("stopped; the same command continues the runs in %s", s.resultsDir)
}

func appendTo(list *[]string) func(string) error {
	return func(value string) error {
		*list = append(*list, value)
		return nil
	}
}

// complete checks the flags, and sets the values that follow from others.
func (s *settings) complete(arguments []string) error {
	hasPage := s.growth || s.durable || s.second || s.all
	switch {
	case len(arguments) > 0:
		return fmt.Errorf("unexpected argument %q: put a value with spaces in quotes", arguments[0])
	case s.rounds < 1 || s.longRounds < 1:
		return errors.New("-rounds and -long-rounds: expected 1 or more")
	case s.again != "" && s.resultsDir == "":
		return errors.New("-again needs -results: the folder with the earlier runs")
	case s.before != "" && (s.all || s.resultsDir != "" || len(s.given) > 0):
		return errors.New("-before compares two builds of Unio: " +
			"leave out -all, -results and -broker")
	}
	if s.quick && s.before == "" {
		s.rounds, s.latencyRounds = 1, 1
	}
	switch {
	case s.before != "" || s.peers == "" && len(s.given) > 0:
		s.peers = "unio"
	case s.peers == "" && hasPage:
		s.peers = "mosquitto"
	}
	return nil
}

func run(ctx context.Context, s settings, arguments []string) error {
	if err := s.complete(arguments); err != nil {
		return err
	}
	wanted, err := s.wantedPeers()
	if err != nil {
		return err
	}
	l := &lab{settings: s}
	l.passwordFile = sync.OnceValues(l.writePasswords)
	if l.work, err = os.MkdirTemp("", "compare"); err != nil {
		return err
	}
	defer os.RemoveAll(l.work)
	if err := raiseFileLimit(); err != nil {
		return err
	}
	if err := l.openResults(ctx); err != nil {
		return err
	}
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return err
	}
	l.preparePeers(ctx, wanted)
	defer func() {
		for _, p := range l.peers {
			p.end()
		}
	}()
	if err := l.tryGivenPeers(ctx); err != nil {
		return err
	}
	return l.reports(ctx)
}

// openResults builds Unio for a new series of results, or continues one with the build that it has.
func (l *lab) openResults(ctx context.Context) error {
	dir, err := filepath.Abs(cmp.Or(l.resultsDir, l.work))
	if err != nil {
		return err
	}
	l.unio = filepath.Join(dir, "unio")
	version, err := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty").Output()
	if err != nil {
		return fmt.Errorf("git describe: %w", err)
	}
	now := series{
		Version: strings.TrimSpace(string(version)), Began: time.Now().UTC(), Quick: l.quick,
		BrokerCore: l.brokerCore, LoadCore: l.loadCore,
	}
	l.results, err = openResults(dir, now, func() error {
		build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", l.unio, "./cmd/unio")
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // as in a release
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build unio: %w\n%s", err, out)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("results in %s: %w", dir, err)
	}
	if !l.results.Began.Equal(now.Began) {
		fmt.Fprintf(l.log, "continuing %d runs with the build in %s, not with this checkout\n",
			len(l.results.runs), dir)
	}
	if l.again == "" {
		return nil
	}
	return l.results.forget(l.again)
}

// reports measures and writes the pages that the flags ask for.
func (l *lab) reports(ctx context.Context) error {
	if l.before != "" {
		return l.beforeReport(ctx)
	}
	anyMatched := false
	for _, page := range []struct {
		wanted bool
		report func(context.Context) error
	}{
		{!l.growth && !l.durable && !l.second, l.compare},
		{l.durable, l.durableReport},
		{l.growth, l.growthReport},
		{l.second, l.secondReport},
	} {
		if !page.wanted && !l.all {
			continue
		}
		started := time.Now()
		l.matched = false
		if err := page.report(ctx); err != nil {
			return err
		}
		fmt.Fprintf(l.log, "took %v\n", time.Since(started).Round(time.Second))
		anyMatched = anyMatched || l.matched
	}
	if !anyMatched {
		return fmt.Errorf("no scenario has %q in its name", l.only)
	}
	return nil
}

// wantedPeers returns the brokers that the flags ask for. One that -broker gives replaces the known
// broker of the same name.
func (s *settings) wantedPeers() ([]*peer, error) {
	given, err := givenPeers(s.given, s.configs)
	if err != nil {
		return nil, err
	}
	known, names := allPeers(), strings.Split(s.peers, ",")
	for _, name := range names {
		if s.peers != "" && !slices.ContainsFunc(slices.Concat(known, given), isNamed(name)) {
			return nil, fmt.Errorf("-peers %s: expected %s, or the name of a -broker",
				name, strings.Join(namesOf(known), ", "))
		}
	}
	known = slices.DeleteFunc(known, func(p *peer) bool {
		isWanted := p.name == "unio" || s.peers == "" || slices.Contains(names, p.name)
		return !isWanted || slices.ContainsFunc(given, isNamed(p.name))
	})
	return append(known, given...), nil
}

// preparePeers finds or builds the brokers, and notes those that are not installed.
func (l *lab) preparePeers(ctx context.Context, wanted []*peer) {
	for _, p := range wanted {
		if err := p.prepare(ctx, l, p); err != nil {
			l.gone = append(l.gone, p.name+": "+withoutPaths(firstLine(err.Error())))
			fmt.Fprintf(l.log, "missing: %s: %v\n", p.name, err)
			continue
		}
		fmt.Fprintf(l.log, "%s %s\n", p.name, p.version)
		l.peers = append(l.peers, p)
	}
}

// tryGivenPeers starts each broker of -broker once, so that a wrong command line or configuration
// ends the program, and does not become a page of failed runs.
func (l *lab) tryGivenPeers(ctx context.Context) error {
	for _, p := range l.peers[len(l.peers)-len(l.given):] {
		r, err := l.start(ctx, p, 0)
		if err != nil {
			return err
		}
		err = r.checkListener()
		r.halt()
		if err != nil {
			return fmt.Errorf("-broker %s: %w", p.name, err)
		}
	}
	return nil
}

// write writes a file of the report. If -only has selected nothing, it leaves the file as it is.
func (l *lab) write(name, text string) error {
	if !l.matched {
		return nil
	}
	path := filepath.Join(l.out, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	fmt.Fprintln(l.log, "wrote", path)
	return nil
}

var errMissing = errors.New("not installed")
