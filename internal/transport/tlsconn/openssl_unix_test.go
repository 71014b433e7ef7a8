//go:build e2e && unix

package tlsconn

import (
	"encoding/pem"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// opensslClient starts "openssl s_client" and a server that sends each line back. It returns the
// client's process and a channel for the error that ends the server's loop.
func opensslClient(t *testing.T, args ...string) (p *testenv.Process, ended <-chan error) {
	t.Helper()
	path := testenv.Program(t, "openssl", "openssl")
	serverConfig, _ := config(t)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	der := serverConfig.Certificates[0].Certificate[0]
	testenv.WriteFile(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	l := testenv.Listen(t)
	cmd := exec.Command(path, append([]string{
		"s_client", "-connect", l.Addr().String(), "-CAfile", ca, "-verify_return_error",
		"-partial_chain",
	}, args...)...)
	p = testenv.Talk(t, cmd)
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	server := Server(nc, serverConfig)
	_ = server.SetDeadline(time.Now().Add(patience))
	if err := server.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t, server)
	end := make(chan error, 1)
	go func() {
		end <- e.loop(func(p []byte) { _ = e.write(append([]byte("echo of "), p...)) })
		e.hangUp()
	}()
	return p, end
}

// A line that begins with K or k makes s_client renew its keys (RFC 8446, 4.6.3). With K it asks
// the server to do so, too.
func TestOpenSSLRenewsKeys(t *testing.T) {
	t.Parallel()
	p, ended := opensslClient(t, "-tls1_3")
	for i, command := range []string{"", "K\n", "k\n", "K\n", "K\n"} {
		word := strings.Repeat("x", i+1)
		if _, err := io.WriteString(p.Input, command); err != nil {
			t.Fatal(err)
		}
		if command != "" {
			p.Next("KEYUPDATE")
		}
		if _, err := io.WriteString(p.Input, word+"\n"); err != nil {
			t.Fatal(err)
		}
		p.Next("echo of " + word)
	}
	if _, err := io.WriteString(p.Input, "Q\n"); err != nil { // sends close_notify
		t.Fatal(err)
	}
	if err := <-ended; err != io.EOF {
		t.Errorf("the loop ended with %v", err)
	}
}

func TestOpenSSLMayNotRenegotiate(t *testing.T) {
	t.Parallel()
	p, ended := opensslClient(t, "-tls1_2")
	if _, err := io.WriteString(p.Input, "hello\n"); err != nil {
		t.Fatal(err)
	}
	p.Next("echo of hello")
	if _, err := io.WriteString(p.Input, "R\n"); err != nil {
		t.Fatal(err)
	}
	p.Next("RENEGOTIATING")
	if err := <-ended; err == nil || err == io.EOF {
		t.Errorf("the loop ended with %v", err)
	}
}
