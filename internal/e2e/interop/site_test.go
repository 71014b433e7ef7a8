//go:build e2e

package interop

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/eclipse/paho.golang/autopaho"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// site is a broker of one test, for features that need a configuration.
type site struct {
	*clitest.Process
	t                   *testing.T
	conf, port, address string
}

// startSite starts a broker with one listener for MQTT, which the lines follow.
func startSite(t *testing.T, lines ...string) site {
	t.Helper()
	return siteOf(t, clitest.StartNode(t, lines...))
}

// siteOf returns the site of a node that runs.
func siteOf(t *testing.T, n *clitest.Node) site {
	return site{
		Process: n.Process, t: t, conf: n.File(), port: strconv.Itoa(n.Port), address: n.Address(),
	}
}

// fileOption returns the line for an option that names a file with the text.
func fileOption(t *testing.T, option, text string) string {
	t.Helper()
	return option + " " + testenv.WriteFile(t, filepath.Join(t.TempDir(), option), text)
}

// paho connects a client with a clean session, or with one that lasts for some seconds.
func (s site) paho(id string, expiry uint32) *autopahoClient {
	s.t.Helper()
	return autopahoConnect(s.t, func(c *autopaho.ClientConfig) {
		c.ServerUrls = []*url.URL{{Scheme: "mqtt", Host: s.address}}
		c.ClientID, c.SessionExpiryInterval = id, expiry
	})
}

// mosquittoSub subscribes at QoS 1. Messages are lines "MSG TOPIC PAYLOAD".
func (s site) mosquittoSub(args ...string) *process {
	s.t.Helper()
	needMosquitto(s.t)
	p := start(s.t, "stdbuf", append([]string{
		"-oL", "mosquitto_sub", "-h", "127.0.0.1", "-p", s.port, "-d", "-q", "1", "-F", "MSG %t %p",
	}, args...)...)
	p.await("Subscribed")
	return p
}

// runScenario runs a scenario of site.mjs. configure gets the URL of its web service.
func runScenario(t *testing.T, name string, configure func(service string) []string) {
	t.Helper()
	testenv.NPM(t, "js")
	p := start(t, "node", "js/site.mjs", name)
	s := startSite(t, configure(p.await("service "))...)
	if _, err := fmt.Fprintln(p.Input, "mqtt://"+s.address); err != nil {
		t.Fatal(err)
	}
	p.await("ok")
	p.wait()
}
