//go:build e2e

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The kinds of data in this file are what the console and the API store in place of files.

// consoleSettings is an option that came with the users, rules and bridges of the API, which have
// no option of their own.
const consoleSettings = "flow_key_file"

// prepareConsoleUsers adds a listener with the password file of preparePasswords, because the
// console's users can log in only while there is at most one such file.
func prepareConsoleUsers(t *testing.T, n *node, _ *version) fill {
	addr, file := freeAddr(t), filepath.Join(n.dir, "passwords")
	if _, err := os.Stat(file); err != nil {
		write(t, file, "")
	}
	n.add(consoleSettings, listener("listener", addr), "password_file "+file)

	return func(t *testing.T, n *node, _ *version) check {
		ask[any](t, n, "PUT", "/users",
			object{"file": "(console)", "name": "eve", "password": "of eve"})

		return func(t *testing.T, _ *node, _ *version) {
			connect(t, addr, as(visitor(), "eve", "of eve"))
			expectRefusal(t, addr, as(visitor(), "eve", "of ann"))
		}
	}
}

func fillConsoleRules(t *testing.T, n *node, _ *version) check {
	const rules = "deny publish topic=forbidden/#\ndefault allow\n"
	ask[any](t, n, "PUT", "/rules/console", object{"text": rules})

	return func(t *testing.T, n *node, _ *version) {
		got := ask[struct{ Text string }](t, n, "GET", "/rules/console", nil).Text
		if got != rules {
			t.Errorf("got the rules %q, want %q", got, rules)
		}
		expectDenied(t, n.addr, visitor(), "forbidden/x")
	}
}

// prepareConsoleBridge stores a bridge with a secret, and queues messages for a broker that is away
// until the check plays it.
func prepareConsoleBridge(t *testing.T, n *node, _ *version) fill {
	remote := freeAddr(t)
	n.add(consoleSettings, "flow_allow_hosts 127.0.0.1")

	return func(t *testing.T, n *node, _ *version) check {
		ask[any](t, n, "PUT", "/bridges/cloud", object{
			"topics": []string{"cloud/# out 1"},
			"options": object{
				"address": remote.String(), "bridge_protocol_version": "mqttv311",
				"remote_username": "site", "remote_password": "of the site",
				"restart_timeout": "1", "try_private": "false", "notifications": "false",
			},
		})
		awaitBridge(t, n, "cloud")
		publish(t, n.addr, "cloud/x", "1", "2", "3")

		return func(t *testing.T, _ *node, _ *version) {
			login := expectBridged(t, remote, "cloud/x 1", "cloud/x 2", "cloud/x 3")
			if login.Username != "site" || string(login.Password) != "of the site" {
				t.Errorf("the bridge logs in as %q with %q", login.Username, login.Password)
			}
		}
	}
}

// awaitBridge waits until a bridge has tried to connect. By then it has its queue.
func awaitBridge(t *testing.T, n *node, name string) {
	t.Helper()
	type bridge struct{ Name, Cause string }
	testenv.Eventually(t, func() error {
		bridges := ask[list[bridge]](t, n, "GET", "/bridges", nil).Items
		if !slices.ContainsFunc(bridges, func(b bridge) bool {
			return b.Name == name && b.Cause != ""
		}) {
			return fmt.Errorf("the bridges are %+v", bridges)
		}
		return nil
	})
}
