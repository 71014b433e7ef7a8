// Command compare measures Unio and other brokers on this machine. It writes the results to
// docs/benchmarks, as tables and as charts in SVG.
//
//	go run ./bench/compare [-quick] [-peers LIST]   # the comparison: README.md
//	go run ./bench/compare -growth [-quick]         # how costs grow, and fairness: growth.md
//	go run ./bench/compare -durable [-quick]        # what durability costs: durable.md
//	go run ./bench/compare -second [-quick]         # with load tools of other projects: second.md
//	go run ./bench/compare -before FILE -rounds 10  # against an earlier build: standard output
//
// With -only TEXT, the comparison measures only a part.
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
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// settings are the values of the flags.
type settings struct {
	quick, growth, durable, second bool
	peers, only, before            string
	out                            string
	rounds                         int
	brokerCore, loadCore           int
	log                            io.Writer
}

// lab holds everything that the measurements need.
type lab struct {
	settings
	work  string // a temporary folder
	unio  string // the binary of unio, which is a broker and also the load program
	peers []*peer
	gone  []string      // the missing brokers, each with the reason
	ports testenv.Ports // reserved until the program ends
}

func main() {
	var s settings
	flag.BoolVar(&s.quick, "quick", false, "one round of short runs, to see that everything works")
	flag.BoolVar(&s.growth, "growth", false, "measure growth and fairness instead")
	flag.BoolVar(&s.durable, "durable", false, "measure what durability costs instead")
	flag.BoolVar(&s.second, "second", false, "have other people's load tools measure instead")
	flag.StringVar(&s.peers, "peers", "", "only these, with commas between; unio is always one")
	flag.StringVar(&s.only, "only", "", "only scenarios whose names contain `TEXT`")
	flag.StringVar(&s.before, "before", "", "compare with the earlier unio in `FILE` instead")
	flag.StringVar(&s.out, "out", "docs/benchmarks", "write to `FOLDER`")
	flag.IntVar(&s.rounds, "rounds", 3, "how often to repeat everything")
	flag.IntVar(&s.brokerCore, "broker-core", 0, "pin brokers to this `CORE`")
	flag.IntVar(&s.loadCore, "load-core", 1, "pin the load to this `CORE`")
	flag.Parse()
	s.log = os.Stderr
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, s); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, s settings) error {
	if s.quick && s.before == "" {
		s.rounds = 1
	}
	if s.peers == "" && (s.growth || s.durable || s.second) {
		s.peers = "mosquitto" // these reports compare Unio with only one broker
	}
	if s.before != "" {
		s.peers = "unio"
	}
	l := &lab{settings: s}
	var err error
	if l.work, err = os.MkdirTemp("", "compare"); err != nil {
		return err
	}
	defer os.RemoveAll(l.work)
	if err := raiseFileLimit(); err != nil {
		return err
	}
	l.unio = filepath.Join(l.work, "unio")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", l.unio, "./cmd/unio")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as in a release
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build unio: %w\n%s", err, out)
	}
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return err
	}
	l.findPeers(ctx)
	defer func() {
		for _, p := range l.peers {
			p.end()
		}
	}()
	started := time.Now()
	switch {
	case s.before != "":
		err = l.beforeReport(ctx)
	case s.growth:
		err = l.growthReport(ctx)
	case s.durable:
		err = l.durableReport(ctx)
	case s.second:
		err = l.secondReport(ctx)
	default:
		err = l.compare(ctx)
	}
	fmt.Fprintf(s.log, "took %v\n", time.Since(started).Round(time.Second))
	return err
}

// findPeers prepares the brokers that the flags ask for and that are installed.
func (l *lab) findPeers(ctx context.Context) {
	wanted := strings.Split(l.settings.peers, ",")
	for _, p := range allPeers() {
		if p.name != "unio" && l.settings.peers != "" && !slices.Contains(wanted, p.name) {
			continue
		}
		if err := p.prepare(ctx, l, p); err != nil {
			l.gone = append(l.gone, fmt.Sprintf("%s: %v", p.name, err))
			fmt.Fprintf(l.log, "missing: %s: %v\n", p.name, err)
			continue
		}
		fmt.Fprintf(l.log, "%s %s\n", p.name, p.version)
		l.peers = append(l.peers, p)
	}
}

// write writes a file of the report.
func (l *lab) write(name, text string) error {
	path := filepath.Join(l.out, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	fmt.Fprintln(l.log, "wrote", path)
	return nil
}

var errMissing = errors.New("not installed")
