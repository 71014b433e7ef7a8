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
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
)

// connect makes a connection between two machines. Both check each other.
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

// A connection between two machines may last longer than their certificates, and new ones get new
// certificates in time.
func TestCertificatesAreRenewed(t *testing.T) {
	t.Parallel()
	secret := []string{NewSecret()}
	synctest.Test(t, func(t *testing.T) {
		one, err := security("home", secret)
		if err != nil {
			t.Fatal(err)
		}
		other, err := security("home", secret)
		if err != nil {
			t.Fatal(err)
		}
		first, there, err := connect(t, one, other)
		if err != nil {
			t.Fatal(err)
		}
		used := make(map[string]bool)
		for range 10 {
			time.Sleep(certificateLife / 3)
			from, _, err := connect(t, one, other)
			if err != nil {
				t.Fatal(err)
			}
			peer := from.(*tls.Conn).ConnectionState().PeerCertificates[0]
			used[peer.SerialNumber.String()] = true
		}
		if len(used) < 4 {
			t.Errorf("the machine has used %d certificates in more than three lives", len(used))
		}
		go func() { _, _ = first.Write([]byte("x")) }()
		if _, err := io.ReadFull(there, make([]byte, 1)); err != nil {
			t.Errorf("the first connection has ended: %v", err)
		}
	})
}

// While the secret is replaced, some machines know only the old one, some only the new one, and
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
	k, err := openKeys(path, "home", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	others := make(map[string]*tls.Config)
	for name, secrets := range map[string][]string{
		"old": {before}, "both": {before, after}, "new": {after}, "strange": {NewSecret()},
	} {
		if others[name], err = security("home", secrets); err != nil {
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
			wanted := strings.Contains(step.accepts, name)
			if _, _, err := connect(t, k.TLS(), other); (err == nil) != wanted {
				t.Errorf("with %d secrets, %s: %v", len(step.secrets), name, err)
			}
			if _, _, err := connect(t, other, k.TLS()); (err == nil) != wanted {
				t.Errorf("with %d secrets, from %s: %v", len(step.secrets), name, err)
			}
		}
	}
}
