//go:build e2e && linux

package listeners

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// example is a file for three machines, which a test adapts to others.
type example struct {
	t    *testing.T
	text string
}

func (e *example) replace(old, by string) {
	e.t.Helper()
	if strings.Count(e.text, old) != 1 {
		e.t.Fatalf("the example has not one %q", old)
	}
	e.text = strings.Replace(e.text, old, by, 1)
}

// startCluster starts the machines of the example, and returns them with the address of the first
// one for the others.
func (e *example) startCluster() (all []*broker, first string) {
	e.t.Helper()
	p := newPKI(e.t)
	nodes := clitest.NewCluster(e.t, 3, "allow_anonymous true", "enable_proxy_protocol 2")
	for i, n := range nodes {
		admin := testenv.FreePort(e.t)
		n.Lines = append(n.Lines, fmt.Sprintf("admin_listener %d 127.0.0.1", admin),
			"certfile "+p.server.file, "keyfile "+p.server.pem)
		all = append(all, startNode(e.t, n))
		e.replace(fmt.Sprintf("node%d:1884 check port 9883", i+1),
			fmt.Sprintf("%s check port %d", n.Address(), admin))
	}
	return all, all[0].Member.Address()
}

// startHAProxy runs the example, and returns the port for clients. HAProxy gets a socket that
// listens already, so the test need not wait for it.
func (e *example) startHAProxy() (port int) {
	e.t.Helper()
	path := testenv.Program(e.t, "haproxy", "haproxy")
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		e.t.Fatal(err)
	}
	defer l.Close()
	f, err := l.(*net.TCPListener).File()
	if err != nil {
		e.t.Fatal(err)
	}
	defer f.Close()
	e.replace("bind :1883", "bind fd@3")
	cmd := exec.Command(path, "-db", "-f",
		testenv.WriteFile(e.t, filepath.Join(e.t.TempDir(), "haproxy.cfg"), []byte(e.text)))
	cmd.ExtraFiles = []*os.File{f}
	p := testenv.Start(e.t, cmd)
	e.t.Cleanup(func() { e.t.Logf("HAProxy says:\n%s", p.Text()) })
	return l.Addr().(*net.TCPAddr).Port
}

// HAProxy spreads clients over the machines of a cluster, by the example in the folder deploy. A
// client finds its session at whichever machine it comes to, and the machines know its address. A
// machine that is drained gets no clients.
func TestAClusterBehindHAProxy(t *testing.T) {
	t.Parallel()
	needMosquitto(t)
	text := testenv.ReadFile(t, "../../../../deploy/haproxy.cfg")
	e := &example{t, string(text)}
	all, first := e.startCluster()
	writer := mosquitto(t, e.startHAProxy())
	reader := writer.with("-i", "reader", "-c").from("127.0.0.77")
	reader.subscribe("t").Kill()
	exchange := func(what string) { // each time the clients come to other machines
		t.Helper()
		for i := range 6 {
			payload := fmt.Sprint(what, i)
			if o := writer.publish("t", payload); o.status != 0 {
				t.Fatalf("mosquitto_pub: %+v", o)
			}
			o := run(t, "", "mosquitto_sub",
				append([]string{"-q", "1", "-t", "t", "-C", "1"}, reader.args...)...)
			if o.status != 0 || o.output != payload+"\n" {
				t.Fatalf("mosquitto_sub: %+v, want %q", o, payload)
			}
		}
	}
	exchange("a")
	if !slices.ContainsFunc(all, func(b *broker) bool {
		return strings.Contains(b.Text(), "New client connected from 127.0.0.77:")
	}) {
		t.Error("no machine knows the address of the client")
	}

	drain := []string{"cluster", "drain", first, "--over", "0s", "-c", all[1].File()}
	asked := clitest.OnTerminal(t, drain...)
	asked.Await("Drain it anyway?")
	if asked.Enter("n\n"); asked.Wait() == nil {
		t.Fatal("a drain that was declined ends with 0")
	}
	status, out, errs := clitest.Unio(drain...)
	if status != 0 || !strings.Contains(errs, "Warning: ") {
		t.Fatalf("unio cluster drain: status %d\n%s%s", status, out, errs)
	}
	testenv.Eventually(t, func() error {
		for range 6 { // then HAProxy has noticed it
			if o := writer.publish("other", ""); o.status != 0 {
				return fmt.Errorf("clients still come to the drained machine: %+v", o)
			}
		}
		return nil
	})
	exchange("b")
}
