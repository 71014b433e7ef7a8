package transport

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
)

func TestAnAdminListenerWithTLSRedirectsOnlyRequestsWithoutSecrets(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		"GET /?q=a HTTP/1.1\r\nHost: pi:9883\r\n\r\n":                   "https://pi:9883/?q=a",
		"GET / HTTP/1.1\r\nHost: pi\r\nAuthorization: Bearer k\r\n\r\n": "",
		"POST /api/v1/login HTTP/1.1\r\nHost: pi\r\n\r\n":               "",
	} {
		client, server := net.Pipe()
		failure := make(chan error, 1)
		go func() {
			_, err := (&redirectingConn{Conn: server}).Read(make([]byte, 5))
			failure <- errors.Join(err, server.Close())
		}()
		if _, err := io.WriteString(client, request); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(bufio.NewReader(client), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(io.Discard, answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if got := answer.Header.Get("Location"); got != want {
			t.Errorf("%q leads to %q", request, got)
		}
		if err := <-failure; !errors.Is(err, errPlainHTTP) {
			t.Errorf("the handshake gets %v", err)
		}
	}
}
