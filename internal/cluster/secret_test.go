package cluster

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
)

// connect makes a connection between two nodes. Both check each other.
func connect(t *testing.T, client, server *tls.Config) (net.Conn, net.Conn, error) {
	t.Helper()
	a, b := net.Pipe()
	t.Cleanup(func() { _ = errors.Join(a.Close(), b.Close()) })
	from, to := tls.Client(a, client), tls.Server(b, server)
	accepted := make(chan error, 1)
	go func() {
		err := to.HandshakeContext(t.Context())
		if err == nil {
			_, err = to.Write([]byte("!")) // the client learns only now that it is accepted
		}
		accepted <- errors.Join(err, closeAfter(err, b))
	}()
	err := from.HandshakeContext(t.Context())
	if err == nil {
		_, err = io.ReadFull(from, make([]byte, 1))
	}
	return from, to, errors.Join(err, closeAfter(err, a), <-accepted)
}

// closeAfter closes a connection after an error, so that the other side does not wait.
func closeAfter(err error, c net.Conn) error {
	if err == nil {
		return nil
	}
	return c.Close()
}

func TestNodesConnectWhateverTheirClocksSay(t *testing.T) {
	t.Parallel()
	secret := []string{NewSecret()}
	right, err := tlsConfig("home", secret)
	if err != nil {
		t.Fatal(err)
	}
	for _, date := range []time.Time{time.Unix(1, 0), time.Now().AddDate(50, 0, 0)} {
		wrong, err := tlsConfig("home", secret)
		if err != nil {
			t.Fatal(err)
		}
		wrong.Time = func() time.Time { return date }
		if _, _, err := connect(t, wrong, right); err != nil {
			t.Errorf("a machine in %d cannot connect: %v", date.Year(), err)
		}
		if _, _, err := connect(t, right, wrong); err != nil {
			t.Errorf("a machine in %d accepts nobody: %v", date.Year(), err)
		}
	}
}

// While the secret is replaced, some nodes know only the old one, some only the new one, and
// some both. Those that have one in common accept each other.
func TestASecretIsReplacedWithoutAPause(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "secret")
	before, after := NewSecret(), NewSecret()
	write := func(secrets ...string) {
		t.Helper()
		servertest.Write(t, path, strings.Join(secrets, "\n")+"\n")
	}
	write(before)
	k, err := openCredentials(path, "home", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	others := make(map[string]*tls.Config)
	for name, secrets := range map[string][]string{
		"old": {before}, "both": {before, after}, "new": {after}, "strange": {NewSecret()},
	} {
		others[name], err = tlsConfig("home", secrets)
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		secrets []string
		accepts string
	}{
		{[]string{before}, "old both"},
		{[]string{before, after}, "old both new"},
		{[]string{"short"}, "old both new"}, // a mistake, which changes nothing
		{[]string{after, ""}, "both new"},
	} {
		write(step.secrets...)
		for name, other := range others {
			encoded := strings.Contains(step.accepts, name)
			if _, _, err := connect(t, k.TLS(), other); (err == nil) != encoded {
				t.Errorf("with %d secrets, %s: %v", len(step.secrets), name, err)
			}
			if _, _, err := connect(t, other, k.TLS()); (err == nil) != encoded {
				t.Errorf("with %d secrets, from %s: %v", len(step.secrets), name, err)
			}
		}
	}
}
