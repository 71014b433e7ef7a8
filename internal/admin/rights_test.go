package admin_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The handler asks nobody, and waits for a client that does not read.
func TestADownloadEndsWithItsSession(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	d.addUser("ann", accounts.Viewer)
	ended := make(chan error, 1)
	d.api.Handle("GET /endless", accounts.ReadClients,
		http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			var err error
			for part := make([]byte, 64<<10); err == nil; {
				_, err = w.Write(part)
			}
			ended <- err
		}))
	c := d.logIn("ann")
	answer, err := c.Get(d.url + "/endless")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	d.expect(c, "POST", "/api/v1/logout", nil, 204, "")
	if err := testenv.Receive(t, ended); !errors.Is(err, net.ErrClosed) {
		t.Errorf("it has ended by %v", err)
	}
}

func TestASetupLinkEndsWithTheRightsOfItsMaker(t *testing.T) {
	t.Parallel()
	for _, e := range []struct {
		method, path string
		body         any
		status       int
	}{
		{"DELETE", "/api/v1/accounts?name=ann", nil, 403},
		{"PATCH", "/api/v1/accounts?name=ann", object{"role": "viewer"}, 403},
		{"PATCH", "/api/v1/accounts?name=ann", object{"password": "another one"}, 403},
		{"POST", "/api/v1/logout", nil, 200},
	} {
		d := open(t, config.Listener{})
		d.addUser("root", accounts.Admin)
		d.addUser("ann", accounts.Admin)
		c := d.logIn("ann")
		link := d.expect(c, "POST", "/api/v1/setup-link", nil, 200, "")
		d.expect(c, e.method, e.path, e.body, 204, "")
		if e.method == "PATCH" { // her old role does not bring the link back
			d.expect(d.logIn("root"), e.method, e.path, object{"role": "admin"}, 204, "")
		}
		d.expect(browser(t), "POST", "/api/v1/setup",
			object{"token": link["token"], "name": "eve", "password": "eveeveeve"}, e.status, "")
	}
}

func TestTheConnectionsOfAViewerKeepNobodyOut(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/api/v1/me", "/waits"} { // idle ones, and busy ones
		d := open(t, config.Listener{MaxConnections: 8})
		waits := func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
		d.api.Handle("GET /waits", "", http.HandlerFunc(waits))
		d.addUser("view", accounts.Viewer)
		d.addUser("root", accounts.Admin)
		jar := d.logIn("view").Jar
		for range 20 {
			c := &http.Client{Jar: jar, Transport: &http.Transport{}}
			answer, err := c.Get(d.url + path)
			if err != nil {
				t.Fatal(err)
			}
			if answer.ContentLength > 0 {
				_, _ = io.Copy(io.Discard, answer.Body)
			}
			t.Cleanup(func() { _ = answer.Body.Close() })
		}
		var browsers []net.Conn // a browser connects several times before it asks
		for range 3 {
			c := testenv.Dial(t, strings.TrimPrefix(d.url, "http://"))
			browsers = append(browsers, c)
		}
		d.logIn("root")
		for _, c := range browsers {
			_, _ = io.WriteString(c, "GET /api HTTP/1.1\r\nHost: localhost\r\n\r\n")
			if _, err := c.Read(make([]byte, 1)); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}
