package bridge_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// httpProxy starts a proxy for the login mqtt:secret, and returns its port. It leads every request
// to a site, and sends the address that was asked for to the channel.
func httpProxy(s *site) (port int, asked <-chan string) {
	l, addresses := testenv.Listen(s.t), make(chan string, 100)
	var all sync.WaitGroup
	s.t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	pass := func(near net.Conn) {
		defer near.Close()
		r, err := http.ReadRequest(bufio.NewReader(near))
		if err != nil {
			return
		}
		login := "Basic " + base64.StdEncoding.EncodeToString([]byte("mqtt:secret"))
		if r.Method != http.MethodConnect || r.Header.Get("Proxy-Authorization") != login {
			_, _ = io.WriteString(near, "HTTP/1.1 407 Login Required\r\n\r\n")
			return
		}
		far, err := net.Dial("tcp4", fmt.Sprint("127.0.0.1:", s.port))
		if err != nil {
			return
		}
		defer far.Close()
		addresses <- r.Host
		_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		all.Go(func() {
			<-s.t.Context().Done()
			_ = near.Close()
		})
		all.Go(func() {
			_, _ = io.Copy(near, far)
			_ = near.Close()
		})
		_, _ = io.Copy(far, near)
	}
	all.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			all.Go(func() { pass(near) })
		}
	})
	return l.Addr().(*net.TCPAddr).Port, addresses
}

// unresolvable is a name that Go's resolver refuses without a query (RFC 7686).
const unresolvable = "broker.onion"

func TestAProxyResolvesTheNameAndCarriesTheMessages(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	port, asked := httpProxy(b)
	x := to(b, "x", 5, config.BridgeTopic{Pattern: "t", Out: true, In: true, QoS: 1})
	x.Addresses = []config.BridgeAddress{{Host: unresolvable, Port: 1883}}
	x.Proxy = fmt.Sprint("http://mqtt@127.0.0.1:", port)
	x.ProxyPasswordFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "p"), "\ufeffsecret\r\n")
	a.configure(x)
	if got := testenv.Receive(t, asked); got != unresolvable+":1883" {
		t.Errorf("the proxy is asked for %s", got)
	}
	a.publish("t", "out", 1)
	b.expect("t out")
	b.publish("t", "in", 1)
	a.expect("t out", "t in")

	var steps strings.Builder
	if err := bridge.Test(t.Context(), &x, &steps); err != nil {
		t.Errorf("the test fails: %v\n%s", err, &steps)
	}
	x.ProxyPasswordFile, x.ProxyPassword = "", "wrong"
	err := bridge.Test(t.Context(), &x, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "the proxy: it answers 407") {
		t.Errorf("with a wrong password: %v", err)
	}
}

func TestABridgeOfTheAPIReachesOnlyAllowedProxiesAndTargets(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		allowed []string
		target  string
		refusal string
	}{
		{[]string{"127.0.0.2"}, "127.0.0.2", "bridge_proxy: 127.0.0.1 is a private host"},
		{[]string{"127.0.0.1"}, "127.0.0.2", "address: 127.0.0.2: flows and bridges do not"},
		{[]string{"127.0.0.1"}, unresolvable, "address: the broker cannot resolve"},
		{[]string{"127.0.0.1", "127.0.0.2"}, "127.0.0.2", ""},
		{[]string{"127.0.0.1", unresolvable}, unresolvable, ""},
	} {
		a, b := begin(t), begin(t)
		port, asked := httpProxy(b)
		p, err := a.bridges.Prepare(&config.Config{FlowAllowHosts: c.allowed})
		if err != nil {
			t.Fatal(err)
		}
		p.Use()
		report, err := a.bridges.Test(t.Context(), "x", &bridge.Definition{
			Options: map[string]string{
				"address": c.target, "bridge_proxy_password": "secret",
				"bridge_proxy": fmt.Sprint("http://mqtt@127.0.0.1:", port),
			},
			Topics: []string{"t out 1"},
		})
		if c.refusal == "" && (err != nil || !report.OK || len(asked) != 1) {
			t.Errorf("%v: %v\n%s", c, err, report.Steps)
		}
		if c.refusal != "" && (!strings.Contains(fmt.Sprint(err), c.refusal) || len(asked) > 0) {
			t.Errorf("%v: got %v after %d requests", c, err, len(asked))
		}
	}
}

func TestMistakesAboutPasswordsAndProxiesNameTheOptionButNoSecret(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	empty := testenv.WriteFile(t, filepath.Join(dir, "empty"), "\r\n")
	lines := testenv.WriteFile(t, filepath.Join(dir, "lines"), "ann\nhunter2\n")
	const user = "remote_username ann\n"
	for text, want := range map[string]string{
		user + "remote_password_file " + empty:                   "is empty",
		user + "remote_password_file " + lines:                   "expected one line",
		user + "remote_password_file " + dir + "/none":           "c:5: remote_password_file",
		user + "remote_password hunter2\nremote_password_file p": "only one of it and",
		"remote_password_file p":                                 "remote_username as well",
		"bridge_proxy https://proxy:1":                           "bridge_proxy: expected http://",
		"bridge_proxy http://ann:hunter2@proxy:1":                "use bridge_proxy_password",
		"bridge_proxy_password hunter2":                          "bridge_proxy with a user",
	} {
		cfg, err := config.Parse("c", strings.NewReader("connection x\naddress h\ntopic t\n"+text))
		if err == nil {
			_, err = bridge.New(bridge.Options{}).Prepare(cfg)
		}
		got := fmt.Sprint(err)
		if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestEachConnectReadsThePasswordFile(t *testing.T) {
	t.Parallel()
	a, l := begin(t), testenv.Listen(t)
	x := to(a, "x", 5, config.BridgeTopic{Pattern: "t", Out: true})
	x.Addresses[0].Port = uint16(l.Addr().(*net.TCPAddr).Port)
	x.RemotePasswordFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "token"), "first")
	a.reload(x)
	if err := a.bridges.Start(); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ want, next string }{
		{"first", "second"}, {"second", ""}, {"first", ""}, // An empty file is being written.
	} {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		connect := make([]byte, 1000)
		n, _ := conn.Read(connect)
		if !strings.HasSuffix(string(connect[:n]), step.want) {
			t.Errorf("CONNECT is %q, want the password %q at its end", connect[:n], step.want)
		}
		testenv.WriteFile(t, x.RemotePasswordFile, step.next)
		_, _ = conn.Write((&mqtt.Connack{Reason: mqtt.NotAuthorized}).Append(nil, mqtt.V5))
	}
	a.awaitStatus(func(s bridge.Status) bool { return strings.Contains(s.Cause, "token is empty") })
}

func TestAReloadTakesTheNewPasswordOfAFile(t *testing.T) {
	t.Parallel()
	a, l := begin(t), testenv.Listen(t)
	x := to(a, "x", 5, config.BridgeTopic{Pattern: "t", Out: true})
	x.Addresses[0].Port, x.ReloadNow = uint16(l.Addr().(*net.TCPAddr).Port), true
	x.RemotePasswordFile = filepath.Join(t.TempDir(), "password")
	for i, password := range []string{"first one", "second"} {
		testenv.WriteFile(t, x.RemotePasswordFile, password+"\n")
		a.reload(x)
		if i == 0 {
			if err := a.bridges.Start(); err != nil {
				t.Fatal(err)
			}
		}
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		connect := make([]byte, 1000)
		n, _ := conn.Read(connect)
		if !strings.HasSuffix(string(connect[:n]), password) {
			t.Errorf("CONNECT is %q, want the password %q at its end", connect[:n], password)
		}
	}
}
