//go:build e2e

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/processes"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestABrokerThatForksIsRefusedAndEnded(t *testing.T) {
	mosquitto := testenv.Program(t, "mosquitto", "mosquitto")
	for name, c := range map[string]struct {
		script  string
		refused bool
	}{
		"exec":   {"exec " + mosquitto + " -c $1", false},
		"child":  {mosquitto + " -c $1; exit", true},
		"daemon": {"exec " + mosquitto + " -d -c $1", true},
	} {
		t.Run(name, func(t *testing.T) {
			l := &lab{work: t.TempDir()}
			script := filepath.Join(l.work, "start.sh")
			if err := os.WriteFile(script, []byte(c.script), 0o600); err != nil {
				t.Fatal(err)
			}
			l.given = []string{"b 1=sh " + script + " {{.Config}}"}
			var err error
			if l.peers, err = givenPeers(l.given, nil); err != nil {
				t.Fatal(err)
			}
			err = l.tryGivenPeers(t.Context())
			if (err != nil) != c.refused {
				t.Fatalf("got %v, expected a refusal: %v", err, c.refused)
			}
			if c.refused && !strings.Contains(err.Error(), foregroundAdvice) {
				t.Errorf("the error lacks the remedy: %v", err)
			}
			testenv.Until(t, "the broker has ended", func() bool {
				all, err := processes.All()
				return err == nil && !slices.ContainsFunc(all, func(p processes.Process) bool {
					return strings.Contains(strings.Join(p.Args, " "), l.work)
				})
			})
		})
	}
}
