//go:build e2e

package integration_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestReloadTellsMistakesAndStatusAPendingRestart(t *testing.T) {
	t.Parallel()
	s := start(t)
	before := string(testenv.ReadFile(t, s.conf))
	expect := func(status int, command, want string) {
		t.Helper()
		if got := s.fail(status, command, "--socket", s.socket); !strings.Contains(got, want) {
			t.Errorf("%s has no %q:\n%s", command, want, got)
		}
	}
	expect(exit.OK, "status", " healthy")
	testenv.WriteFile(t, s.conf, before+"\nfrobnicate 1")
	expect(exit.Failure, "reload", "frobnicate")
	testenv.WriteFile(t, s.conf, fmt.Sprint(before, "\nlistener ", testenv.FreePort(t)))
	expect(exit.OK, "reload", "needs a restart")
	expect(exit.OK, "reload", "1 change is not in force yet")
	expect(exit.OK, "status", "needs attention")
	if got := s.ask("status", "--history"); !strings.Contains(got, "ongoing") {
		t.Errorf("the history is\n%s", got)
	}
}

func TestSearchFindsAClientWithoutASession(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.run("pub", "-i", "garage-door", "-t", "t", "-n")
	testenv.Until(t, "it is found", func() bool {
		return strings.Contains(s.ask("clients", "-q", "DOOR"), "the client sent DISCONNECT")
	})
}

func TestMigrateCopiesRetainedMessagesFromARunningMosquitto(t *testing.T) {
	t.Parallel()
	from, to := &site{t: t, port: strconv.Itoa(testenv.FreePort(t))}, start(t)
	testenv.Mosquitto(t, testenv.Program(t, "mosquitto", "mosquitto", "/usr/sbin"),
		"allow_anonymous true", "listener "+from.port+" 127.0.0.1")
	from.run("pub", "-r", "-t", "a", "-m", "0")
	from.run("pub", "-r", "-t", "b", "-m", "2", "-q", "2", "-V", "5", "-D", "publish",
		"content-type", "text")
	from.run("pub", "-r", "-t", "c", "-m", "old", "-q", "1")
	to.run("pub", "-r", "-t", "c", "-m", "new", "-q", "1")
	to.fail(exit.OK, "migrate", "--from", "mqtt://127.0.0.1:"+from.port,
		"--to", "mqtt://127.0.0.1:"+to.port)
	got := to.fail(exit.OK, "sub", "-p", to.port, "-V", "5", "-t", "#", "-q", "2", "-C", "3",
		"-F", "%t=%p,%q,%C")
	want := []string{"a=0,0,", "b=2,2,text", "c=new,1,"}
	if !slices.Equal(slices.Sorted(strings.FieldsSeq(got)), want) {
		t.Errorf("got %q", got)
	}
}
