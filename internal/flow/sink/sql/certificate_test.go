package sql

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/uniomq/unio/internal/lib/sqldriver"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

// certificateInEnvironment gives the driver a client certificate, and returns it.
func certificateInEnvironment(t *testing.T) tls.Certificate {
	t.Helper()
	pair, err := pki.Issue(&x509.Certificate{}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := pair.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	for variable, content := range map[string][]byte{"PGSSLCERT": pair.CertPEM(), "PGSSLKEY": key} {
		path := filepath.Join(t.TempDir(), "pem")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, path)
	}
	certificate, err := tls.X509KeyPair(pair.CertPEM(), key)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// certificatesSent connects with cfg, begins TLS on l as PostgreSQL does, and returns how many
// certificates the client has sent.
func certificatesSent(t *testing.T, cfg *pgx.ConnConfig, l net.Listener, own tls.Certificate) int {
	t.Helper()
	db := sqldriver.Postgres(cfg, 1<<20, 4096)
	t.Cleanup(func() { _ = db.Close() })
	go func() { _ = db.PingContext(t.Context()) }() // The server stops after the handshake.
	socket, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var sslRequest [8]byte
	_, readErr := io.ReadFull(socket, sslRequest[:])
	_, writeErr := io.WriteString(socket, "S")
	server := tls.Server(socket,
		&tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequestClientCert})
	if err := errors.Join(readErr, writeErr, server.Handshake()); err != nil {
		t.Fatal(err)
	}
	return len(server.ConnectionState().PeerCertificates)
}

func TestOnlyAnUnconfinedConnectorSendsTheCertificateOfTheEnvironment(t *testing.T) {
	certificate := certificateInEnvironment(t)
	for isConfined, want := range map[bool]int{false: 1, true: 0} {
		l := testenv.Listen(t)
		cfg, err := pgx.ParseConfig("postgres://joe@" + l.Addr().String() + "/db?sslmode=require")
		if err != nil {
			t.Fatal(err)
		}
		if isConfined {
			forgetEnvironment(&cfg.Config)
		}
		if got := certificatesSent(t, cfg, l, certificate); got != want {
			t.Errorf("confined %v: got %d certificates, want %d", isConfined, got, want)
		}
	}
}

func TestTheKeyOfAURLNeedNotStayReadable(t *testing.T) {
	certificate := certificateInEnvironment(t)
	key := os.Getenv("PGSSLKEY")
	l := testenv.Listen(t)
	text := fmt.Sprintf("postgres://joe@%s/db?sslcert=%s&sslkey=%s",
		l.Addr(), url.QueryEscape(os.Getenv("PGSSLCERT")), url.QueryEscape(key))
	cfg, err := pgx.ParseConfig(text)
	if err != nil {
		t.Fatal(err)
	}
	sqldriver.KeepCertificate(cfg, text)
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	if got := certificatesSent(t, cfg, l, certificate); got != 1 {
		t.Errorf("got %d certificates", got)
	}
}
