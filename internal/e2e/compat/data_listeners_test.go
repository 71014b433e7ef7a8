//go:build e2e

package compat

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// The kinds of data in this file need a listener or a bridge of their own.

func prepareMountPoint(t *testing.T, n *node, _ *version) fill {
	tenant := freeAddr(t)
	n.add("mount_point", listener("listener", tenant), "allow_anonymous true",
		"mount_point tenant/")

	return func(t *testing.T, n *node, _ *version) check {
		subscribe(t, tenant, durable("device"), "orders")
		publish(t, n.addr, "tenant/orders", "1")

		return func(t *testing.T, n *node, _ *version) {
			expectNoSession(t, n.addr, "device") // the same id at a plain listener
			publish(t, n.addr, "tenant/orders", "2")
			equal(t, "the tenant's queue", plain(drain(t, resume(t, tenant, durable("device")))),
				[]string{"orders 1", "orders 2"})
		}
	}
}

func preparePasswords(t *testing.T, n *node, v *version) fill {
	addr, file := freeAddr(t), filepath.Join(n.dir, "passwords")
	run(t, v.command("passwd", "-c", "-b", file, "ann", "of ann"))
	run(t, v.command("passwd", "-H", "sha512-pbkdf2", "-b", file, "ben", "of ben"))
	n.add("password_file", listener("listener", addr), "password_file "+file)

	return func(*testing.T, *node, *version) check {
		return func(t *testing.T, _ *node, _ *version) {
			connect(t, addr, as(visitor(), "ann", "of ann"))
			connect(t, addr, as(visitor(), "ben", "of ben"))
			expectRefusal(t, addr, as(visitor(), "ann", "of ben"))
		}
	}
}

func prepareDynamicSecurity(t *testing.T, n *node, v *version) fill {
	addr, file := freeAddr(t), filepath.Join(n.dir, "dynsec.json")
	run(t, v.command("ctrl", "dynsec", "init", file, "admin", "of admin"))
	n.add("plugin", listener("listener", addr), "plugin mosquitto_dynamic_security.so",
		"plugin_opt_config_file "+file)

	return func(t *testing.T, n *node, _ *version) check {
		control(t, connect(t, addr, as(visitor(), "admin", "of admin")), "dynamic-security",
			object{"command": "createRole", "rolename": "reader", "acls": []object{
				{"acltype": "subscribePattern", "topic": "inbox/%u", "allow": true},
				{"acltype": "publishClientReceive", "topic": "inbox/%u", "allow": true},
			}},
			object{"command": "createGroup", "groupname": "readers", "roles": []object{
				{"rolename": "reader"},
			}},
			object{
				"command": "createClient", "username": "cy", "password": "of cy",
				"groups": []object{{"groupname": "readers"}},
			},
			object{"command": "createClient", "username": "di", "password": "of di"},
			object{"command": "disableClient", "username": "di"})
		cy := as(durable("cy"), "cy", "of cy")
		subscribe(t, addr, cy, "inbox/cy")
		publish(t, n.addr, "inbox/cy", "mail")

		return func(t *testing.T, _ *node, _ *version) {
			c := resume(t, addr, cy)
			equal(t, "the queue", plain(receive(c, 1)), []string{"inbox/cy mail"})
			if reason, err := c.TrySubscribe("inbox/di", 1); reason != mqtt.NotAuthorized {
				t.Errorf("a subscription to another user's topic: %v, %v", reason, err)
			}
			expectRefusal(t, addr, as(visitor(), "di", "of di"))
		}
	}
}

// prepareBridge queues messages for a broker that is away until the check plays it.
func prepareBridge(t *testing.T, n *node, _ *version) fill {
	remote := freeAddr(t)
	n.add("connection", "connection uplink", "address "+remote.String(), "topic up/# out 1",
		"remote_clientid uplink", "bridge_protocol_version mqttv311", "restart_timeout 1",
		"try_private false", "notifications false")

	return func(t *testing.T, n *node, _ *version) check {
		publish(t, n.addr, "up/x", "1", "2", "3")

		return func(t *testing.T, _ *node, _ *version) {
			expectBridged(t, remote, "up/x 1", "up/x 2", "up/x 3")
		}
	}
}

// expectBridged plays the remote broker of a bridge, and checks the first messages that arrive. It
// returns the bridge's CONNECT.
func expectBridged(t *testing.T, remote net.Addr, want ...string) *mqtt.Connect {
	t.Helper()
	l, err := net.Listen("tcp", remote.String())
	must(t, err)
	defer l.Close()
	must(t, l.(*net.TCPListener).SetDeadline(time.Now().Add(testenv.Patience)))
	conn, err := l.Accept()
	must(t, err)
	c := servertest.NewClient(t, conn, mqtt.V311)
	c.Timeout = testenv.Patience
	login := servertest.Expect[*mqtt.Connect](c)
	c.Send(&mqtt.Connack{})
	var got []*mqtt.Publish
	for len(got) < len(want) {
		switch p := c.Receive().(type) {
		case *mqtt.Publish:
			c.Acknowledge(p)
			got = append(got, p)
		case *mqtt.Unsubscribe:
			c.Send(&mqtt.Unsuback{PacketID: p.PacketID})
		default:
			t.Fatalf("the bridge sends %v after %q", p.Type(), plain(got))
		}
	}
	equal(t, "what crosses the bridge", plain(got), want)
	return login
}
