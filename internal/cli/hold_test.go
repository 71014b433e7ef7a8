//go:build linux

package cli_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// slowReload is a broker whose configuration has become a pipe, so a reload takes as long as the
// test wants.
type slowReload struct {
	*clitest.Process
	t     *testing.T
	port  int
	conf  string
	lines []string
}

func startSlowReload(t *testing.T, lines ...string) *slowReload {
	t.Helper()
	s := &slowReload{t: t, port: testenv.FreePort(t)}
	s.lines = append(lines, "user root", "allow_anonymous true",
		fmt.Sprintf("listener %d 127.0.0.1", s.port))
	s.conf = clitest.File(t, s.lines...)
	s.Process = clitest.Run(t, "-c", s.conf)
	s.Await("running$")
	if err := os.Remove(s.conf); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(s.conf, 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// finish lets the reload go on, with more lines.
func (s *slowReload) finish(more ...string) { rewrite(s.t, s.conf, append(s.lines, more...)...) }

// hello sends CONNECT, and does not wait for the answer.
func (s *slowReload) hello() *servertest.Client {
	c := clitest.Dial(s.t, s.port, mqtt.V5)
	c.Send(&mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	return c
}

func TestClientThatConnectsAfterSIGHUPIsJudgedByTheNewRules(t *testing.T) {
	t.Parallel()
	s := startSlowReload(t)
	before := s.hello()
	servertest.Expect[*mqtt.Connack](before)
	if reason := before.PublishPacket(mqtt.Publish{
		Topic: []byte("secret"), Payload: []byte("x"), QoS: 1, Retain: true,
	}); reason >= 0x80 {
		t.Fatal(reason)
	}
	acl := filepath.Join(t.TempDir(), "acl")
	rewrite(t, acl, "topic read public")

	s.Signal(syscall.SIGHUP)
	c := s.hello()
	c.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "secret"}}})
	s.Await("Reloading config")
	before.Ping() // connected clients do not wait
	s.finish("acl_file "+acl, "max_qos 1")
	if ack := servertest.Expect[*mqtt.Connack](c); ack.Properties.MaximumQoS != 1 {
		t.Errorf("the listener has its old options: %v", ack)
	}
	servertest.Expect[*mqtt.Suback](c)
	if got := c.Ping(); len(got) > 0 {
		t.Errorf("the client got %v", got)
	}
}

func TestReloadThatHangsDoesNotLockClientsOut(t *testing.T) {
	t.Parallel()
	s := startSlowReload(t, fmt.Sprint("connect_timeout ", testenv.Size(3, 30)))
	s.Signal(syscall.SIGHUP)
	if ack := servertest.Expect[*mqtt.Connack](s.hello()); ack.Reason != 0 {
		t.Errorf("refused: %v", ack)
	}
	s.finish()
}

func TestSignalReturnsTheResultOfTheReload(t *testing.T) {
	t.Parallel()
	s := startSlowReload(t)
	reload := func(line string) (int, string) {
		b := clitest.InBackground(t, "signal", "-p", strconv.Itoa(s.Cmd.Process.Pid),
			"config-reload")
		s.finish(line)
		status, _, errs := b.Result()
		return status, errs
	}
	if status, errs := reload("max_qos 7"); status != exit.Failure ||
		!strings.Contains(errs, "max_qos: expected 0 to 2, not 7") {
		t.Errorf("a mistake: status %d, %q", status, errs)
	}
	if status, errs := reload("max_qos 1"); status != exit.OK || errs != "" {
		t.Errorf("status %d, %q", status, errs)
	}
}

// The command of one release asks the broker of another.
func TestReloadSocketKeepsItsNameAndAnswers(t *testing.T) {
	t.Parallel()
	s := startSlowReload(t)
	golden := contentOf(t, "testdata/reload-1.txt")
	namespace, err := os.Readlink("/proc/self/ns/pid")
	if err != nil {
		t.Fatal(err)
	}
	name, want, _ := strings.Cut(strings.NewReplacer("NAMESPACE", namespace, "FILE", s.conf,
		"PID", strconv.Itoa(s.Cmd.Process.Pid)).Replace(golden), "\n")
	var got []byte
	for _, line := range []string{"max_qos 1", "max_qos 7"} {
		c, err := net.Dial("unix", name)
		if err != nil {
			t.Fatal(err)
		}
		s.finish(line)
		answer, err := io.ReadAll(c)
		if err := errors.Join(err, c.Close()); err != nil {
			t.Fatal(err)
		}
		got = append(got, answer...)
	}
	if string(got)+"\n" != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
