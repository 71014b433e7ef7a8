package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cli/bench"
)

// Each client of the storm appends its number to this user name and this password.
const stormUser, stormPassword = "device-", "secret-"

// stormTimeout is how long the storm may take.
const stormTimeout = 5 * time.Minute

const stormText = "\n## Reconnect storm\n\nClients with persistent sessions have subscribed, and " +
	"the broker is restarted. Then all of them connect at the\nsame moment, from 250 addresses, " +
	"with TLS (X25519) and each with its own password. All brokers read the same\npassword file: " +
	"PBKDF2 with 1,000 iterations, as for random passwords. An attempt times out after " +
	"30\nseconds, and the next one follows a second after a failure. A client is served when " +
	"CONNACK says that its\nsession is present. The times include the broker's start. To save " +
	"time, the sessions are created without TLS\nand passwords. Counts are those of the worst " +
	"round.\n\n"

func stormClients(quick bool) int {
	if quick {
		return 1000
	}
	return 15_000
}

func stormScenario(quick bool) scenario {
	const phase = "reconnect"
	seconds := func(name string, of func(*bench.Phase) float64) metric {
		return metric{name: name, unit: "s", of: func(r *bench.Report) float64 {
			return of(phaseOf(r, phase))
		}}
	}
	count := func(name, unit string, of func(*bench.Attempts) int) metric {
		value := func(r *bench.Report) float64 { return float64(of(phaseOf(r, phase).Attempts)) }
		return metric{name: name, unit: unit, countsFaults: true, of: value}
	}
	return scenario{
		name:  "reconnect storm of " + grouped(stormClients(quick)) + " clients",
		needs: withTLS | withPersistence | withPasswords, repeat: longRounds, run: (*lab).storm,
		metrics: []metric{
			seconds("until all are served", func(p *bench.Phase) float64 { return p.Seconds }),
			seconds("broker's CPU time", func(p *bench.Phase) float64 { return p.BrokerSeconds }),
			count("timed out once", "clients", func(a *bench.Attempts) int {
				return a.TimedOutOnce
			}),
			count("timed out twice or more", "clients", func(a *bench.Attempts) int {
				return a.TimedOutTwice
			}),
			count("closed or refused", "attempts", func(a *bench.Attempts) int {
				return a.Refused
			}),
		},
	}
}

// storm creates the sessions, restarts the broker, and lets all clients come back.
func (l *lab) storm(ctx context.Context, p *peer) (*bench.Report, error) {
	fleet := fmt.Sprintf(" --run storm --connections %d --numbered -u %s -k 300 "+
		"--bind 127.0.0.1-127.0.0.250", stormClients(l.quick), stormUser)
	first, err := l.start(ctx, p, withPersistence)
	if err != nil {
		return nil, err
	}
	defer first.halt()
	if _, err := l.load(ctx, first, args("idle --stored -q 1"+fleet), runTimeout); err != nil {
		return nil, fmt.Errorf("create the sessions: %w", err)
	}
	if err := first.Stop(); err != nil {
		return nil, fmt.Errorf("stop the broker: %w", err)
	}
	second, err := l.launch(ctx, p, first.dir, withTLS|withPersistence|withPasswords)
	if err != nil {
		return nil, err
	}
	defer second.halt()
	startCPU, err := bench.CPUTime(second.pid)
	if err != nil {
		return nil, err
	}
	report, err := l.load(ctx, second, args("reconnect -P "+stormPassword+fleet), stormTimeout)
	if err != nil {
		return report, err
	}
	phase := phaseOf(report, "reconnect")
	phase.Seconds += second.startup.Seconds()
	phase.BrokerSeconds += startCPU.Seconds()
	return report, nil
}

// writePasswords writes the password file of the storm, and returns its path.
func (l *lab) writePasswords() (string, error) {
	var b strings.Builder
	for i := range stormClients(l.quick) {
		number := strconv.Itoa(i)
		hash, err := auth.NewHash(auth.PBKDF2, auth.FastIterations, []byte(stormPassword+number))
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "%s%s:%s\n", stormUser, number, hash)
	}
	return configFile(l.work, "passwords", b.String())
}
