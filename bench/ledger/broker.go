//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/bench/ledger/probe"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

const (
	// lifeTimeout is how long a broker may need for a load, also under valgrind.
	lifeTimeout = 10 * time.Minute
	// settleTime lets the work that a broker does each second catch up with a load.
	settleTime = 2500 * time.Millisecond
)

// A setting is all that decides the figures of a broker without clients.
type setting struct {
	meter                      *meter
	hasPersistence, needsLogin bool
	measuresHeld               bool
}

// live starts a broker, calls use, stops the broker, and returns the figures of its whole life. So
// they include the work that it has put off.
func (l *lab) live(ctx context.Context, s setting, use func(*clients) error) (figures, error) {
	folder, err := os.MkdirTemp(l.work, "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	var ports testenv.Ports
	defer ports.Release()
	cfg, users, err := configure(folder, s, &ports)
	if err != nil {
		return nil, err
	}
	broker, err := nodetest.Launch(l.command(ctx, s.meter, cfg), lifeTimeout)
	if err != nil {
		return nil, err
	}
	defer broker.Kill()
	defer users.close()

	if err := use(users); err != nil {
		return nil, err
	}
	if s.measuresHeld {
		return measureHeld(ctx, broker, folder)
	}
	if err := broker.Stop(); err != nil {
		return nil, err
	}
	var result figures
	err = testenv.Poll(testenv.Patience, func() (err error) { // strace reports after the exit.
		result, err = s.meter.read(folder)
		return err
	})
	return result, err
}

// command returns the command that runs the broker on one core, as on a small board.
func (l *lab) command(ctx context.Context, m *meter, cfg *nodetest.Config) *exec.Cmd {
	args := []string{l.binary, "-c", cfg.File()}
	if m.wrapper != nil {
		args = append(m.wrapper(cfg.Dir), args...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = []string{
		"GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1", probe.FolderVariable + "=" + cfg.Dir,
	}
	return cmd
}

func measureHeld(ctx context.Context, broker *testenv.Process, folder string) (figures, error) {
	clock.Sleep(ctx, settleTime)
	if err := broker.Cmd.Process.Signal(probe.AskHeld); err != nil {
		return nil, err
	}
	var numbers []float64
	err := testenv.Poll(testenv.Patience, func() (err error) {
		numbers, err = readProbe(folder, probe.HeldFile)
		return err
	})
	if err != nil {
		return nil, err
	}
	return figures{heldBytes: numbers[0]}, nil
}

// configure writes a configuration that differs from the default only in its addresses, and in what
// the setting asks for.
func configure(folder string, s setting, ports *testenv.Ports) (*nodetest.Config, *clients, error) {
	port, err := ports.Free()
	if err != nil {
		return nil, nil, err
	}
	consolePort, err := ports.Free()
	if err != nil {
		return nil, nil, err
	}
	cfg := &nodetest.Config{
		Dir: folder, Port: port, AdminSocket: filepath.Join(folder, "admin"),
		Lines: []string{"allow_anonymous true"},
	}
	users := &clients{address: cfg.Address()}
	if s.hasPersistence {
		cfg.DataDir = filepath.Join(folder, "data")
	}
	if s.needsLogin {
		cfg.Lines = []string{
			"certfile DIR/tls.pem", "keyfile DIR/tls.pem", "password_file DIR/passwd",
		}
		users.tls, err = writeLoginFiles(folder)
	}
	cfg.Lines = append(cfg.Lines, fmt.Sprint("admin_listener ", consolePort))
	return cfg, users, errors.Join(err, cfg.WriteFile())
}

// writeLoginFiles writes a P-256 key with its certificate, and a hash as mosquitto_passwd does.
// It returns the configuration of a client that offers X25519, as devices do.
func writeLoginFiles(folder string) (*tls.Config, error) {
	pair, err := pki.Issue(&x509.Certificate{
		IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().AddDate(1, 0, 0),
	}, nil, nil)
	if err != nil {
		return nil, err
	}
	key, err := pair.KeyPEM()
	if err != nil {
		return nil, err
	}
	hash, err := auth.NewHash(auth.PBKDF2, auth.FastIterations, []byte(password))
	if err != nil {
		return nil, err
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	trust.RootCAs.AppendCertsFromPEM(pair.CertPEM())
	users := fmt.Appendf(nil, "%s:%s\n", userName, hash)
	return trust, errors.Join(
		os.WriteFile(filepath.Join(folder, "tls.pem"), append(pair.CertPEM(), key...), 0o600),
		os.WriteFile(filepath.Join(folder, "passwd"), users, 0o600))
}
