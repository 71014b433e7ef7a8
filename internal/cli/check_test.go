//go:build unix

package cli_test

import (
	"bytes"
	"os"
	osuser "os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestTestConfigShowsEachValueWithItsOrigin(t *testing.T) {
	t.Parallel()
	path := clitest.File(t, "max_qos 1", "listener 1884 127.0.0.1", "allow_anonymous true",
		"max_connections 5", "log_type error", "log_type debug")
	var stdout, stderr bytes.Buffer
	status := cli.Main("1", []string{"--test-config", "-v", "-c", path}, &stdout, &stderr)
	if status != exit.OK {
		t.Fatalf("status %d, %s", status, &stderr)
	}
	got := map[string]bool{}
	for line := range strings.Lines(stdout.String()) {
		got[strings.Join(strings.Fields(line), " ")] = true
	}
	for _, want := range []string{
		"max_inflight_messages 20 # default", "log_type error # " + path + ":5",
		"log_type debug # " + path + ":6", "listener 1884 127.0.0.1 # " + path + ":2",
		"max_connections 5 # " + path + ":4", "allow_anonymous true # " + path + ":3",
		"max_qos 1 # " + path + ":1", "max_qos 2 # default",
	} {
		if !got[want] {
			t.Errorf("no %q in:\n%s", want, &stdout)
		}
	}
}

func TestTestConfigReportsAllMistakesAtOnce(t *testing.T) {
	t.Parallel()
	dir := openFolder(t)
	private, folder := filepath.Join(dir, "acl"), filepath.Join(dir, "private")
	write(t, private, "topic read #")
	chmod(t, private, 0o600)
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "scram"), "")
	conf := filepath.Join(dir, "unio.conf")
	write(t, conf, "user nobody", "listener 1883", "max_qos 7", "password_file "+dir+"/passwd",
		"acl_file "+private,
		"pid_file "+dir+"/run/pid", "log_dest file "+dir+"/log/unio.log", "persistence true",
		"persistence_location "+private,
		"listener 8883", "certfile "+dir+"/cert", "keyfile "+dir+"/key",
		"psk_file "+folder+"/scram")
	p := clitest.Run(t, "--test-config", "-c", conf)
	if status := p.Status(); status != exit.Invalid {
		t.Errorf("status %d", status)
	}
	group := "nogroup"
	if _, err := osuser.LookupGroup(group); err != nil {
		group = "nobody" // on Fedora, for example
	}
	want := []string{
		":3: max_qos: expected 0 to 2, not 7",
		":4: password_file: the password file cannot be read: open DIR/passwd: no such file or " +
			"directory; 'unio passwd -c DIR/passwd USER' creates it with its first user",
		":5: acl_file: the broker's user nobody may not read DIR/acl: chgrp " +
			group + " DIR/acl && chmod g+r DIR/acl",
		":6: pid_file: create DIR/run/pid: no such file or directory; the folder DIR/run does " +
			"not exist: mkdir -p DIR/run && chown nobody DIR/run",
		":7: log_dest: create DIR/log/unio.log: no such file or directory; the folder DIR/log " +
			"does not exist: mkdir -p DIR/log && chown nobody DIR/log",
		":9: persistence_location: create DIR/acl/mosquitto.db.unio: not a directory",
		":11: certfile: DIR/cert: no such file or directory",
		":12: keyfile: DIR/key: no such file or directory",
		":13: psk_file: the broker's user nobody may not read DIR/private/scram: chmod o+x DIR/private",
	}
	if !isRoot() { // then the broker keeps its user, who may read these files
		want = slices.DeleteFunc(want, func(line string) bool {
			return strings.Contains(line, "user nobody")
		})
	}
	got := strings.Split(strings.ReplaceAll(p.Text(), dir, "DIR"), "\n")
	for i, line := range want {
		if !isRoot() {
			line, _, _ = strings.Cut(line, " && chown")
		}
		if i >= len(got) || !strings.HasSuffix(got[i], "Error: DIR/unio.conf"+line) {
			t.Errorf("no %q in\n%s", line, strings.Join(got, "\n"))
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d lines, want %d", len(got), len(want))
	}
}
