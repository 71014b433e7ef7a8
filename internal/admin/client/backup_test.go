package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyABackupMayTakeLongToBegin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := overSocket("", "")
		c.http.Transport.(*http.Transport).DialContext = func(
			context.Context, string, string,
		) (net.Conn, error) {
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, far) }()
			time.AfterFunc(10*time.Minute, func() {
				_, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nall")
			})
			return near, nil
		}
		if c.Ready(t.Context()) == nil {
			t.Error("another request waits 10 minutes")
		}
		r, err := c.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if all, err := io.ReadAll(r); string(all) != "all" {
			t.Errorf("got %q, %v", all, err)
		}
	})
}
