// Command streams measures streams and histories for docs/benchmarks/streams.md. It needs Linux.
//
//	make build && go run ./bench/streams peer size history endless home
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"
)

// settings are the flags.
type settings struct {
	unio, dir string
	time      time.Duration
	large     int
}

var measurements = map[string]func(context.Context, *settings) error{
	"peer": besideNATS, "size": bySize, "history": ofHistory, "endless": underEndlessLoad,
	"home": atHome,
}

func main() {
	var s settings
	flag.StringVar(&s.unio, "unio", "bin/unio", "the broker")
	flag.StringVar(&s.dir, "dir", "/var/tmp", "where the stores are; it must be on a disk")
	flag.DurationVar(&s.time, "time", 0, "of each load; by default 20s, 1m for endless, 10m for home")
	flag.IntVar(&s.large, "large", 10_000_000, "messages of the large stream")
	flag.Parse()
	if err := run(&s, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "streams:", err)
		os.Exit(1)
	}
}

func run(s *settings, names []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		measure := measurements[name]
		if measure == nil {
			return fmt.Errorf("expected peer, size, history, endless or home, not %q", name)
		}
		if err := measure(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
