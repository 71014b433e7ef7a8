package world

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/simulator/plan"
)

const (
	firstMQTTPort = 1883 // Each space has a listener.
	adminPort     = 9883
	clusterPort   = 7883

	operatorHeader = "X-Operator"
	operatorName   = "operator"
)

func portOf(s plan.Space) int { return firstMQTTPort + slices.Index(plan.Spaces, s) }

// rules lets the backend into the tenants.
const rules = "allow read,write client=" + plan.BackendPrefix + " tenant!=* topic=$tenant/#\n" +
	"default allow\n"

// configure writes the node's files into the folder of its disk, and reads them as a server does.
func (n *node) configure() (*config.Config, error) {
	dir := n.disk.Mount().Dir()
	flows, err := n.world.flowFile(n.site)
	write := func(name string, text []byte) {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	write("flows.toml", flows)
	err = errors.Join(err, n.writeAccessFiles(dir))
	write("secret", bytes.Repeat([]byte("secret"), 8))
	if err != nil {
		return nil, err
	}
	return config.Parse("unio.conf", strings.NewReader(n.configText(dir)))
}

// lines is the text of a configuration.
type lines struct{ strings.Builder }

func (l *lines) add(format string, args ...any) { fmt.Fprintf(l, format+"\n", args...) }

func (n *node) configText(dir string) string {
	setup, addr := &n.world.plan.Setup, n.host.Addr()
	var l lines
	l.add("allow_anonymous true")
	l.add("persistence true")
	l.add("persistence_location %s", dir+string(filepath.Separator))
	l.add("flow_file %s", filepath.Join(dir, "flows.toml"))
	l.add("delayed_messages %t", setup.Delayed)
	l.add("presence %t", setup.Presence)
	l.add("things %t", setup.Shadows)
	if setup.MaxQueued > 0 {
		l.add("max_queued_messages %d", setup.MaxQueued)
	}
	if setup.MaxInflight > 0 {
		l.add("max_inflight_messages %d", setup.MaxInflight)
	}
	if setup.DropOldest {
		l.add("queue_full oldest")
	}
	if setup.Tenants {
		l.add("rules_file %s", filepath.Join(dir, "rules"))
	}
	n.addLoginLines(&l, dir)
	if setup.IsCluster(n.site) && !n.isDissolved.Load() {
		n.addClusterLines(&l, dir)
	}
	for _, space := range plan.Spaces {
		if space.IsTenant() && !setup.Tenants {
			continue
		}
		l.add("listener %d %s", portOf(space), addr)
		if space.IsTenant() {
			l.add("tenant_from name:%s", space)
		} else if space == plan.Mounted {
			l.add("mount_point %s", space.Prefix())
		}
	}
	l.add("admin_proxy_auth 127.0.0.1 %s", operatorHeader)
	l.add("admin_proxy_admin %s", operatorName)
	l.add("admin_listener off")
	l.add("admin_listener %d", adminPort)
	if n.site == 0 && len(setup.Bridge) > 0 {
		n.world.addBridgeLines(&l, setup)
	}
	return l.String()
}

func (n *node) addClusterLines(l *lines, dir string) {
	setup := &n.world.plan.Setup
	l.add("cluster_name site%d", n.site)
	l.add("cluster_listener %d %s", clusterPort, n.host.Addr())
	for index := range setup.Nodes() {
		if setup.SiteOf(index) == n.site {
			l.add("cluster_seed %s:%d", addressOf(nodeAddresses, index), clusterPort)
		}
	}
	if setup.Partitioned {
		l.add("cluster_retained_cache 0")
	}
	if setup.Secret {
		l.add("cluster_secret_file %s", filepath.Join(dir, "secret"))
	} else {
		l.add("cluster_insecure true")
	}
}

// addBridgeLines shortens the bridge's timeouts, so that it recovers as soon as a cluster does.
func (w *world) addBridgeLines(l *lines, setup *plan.Setup) {
	l.add("connection link")
	l.add("address %s:%d", addressOf(nodeAddresses, setup.Sites[0]), portOf(plan.Host))
	l.add("remote_clientid link")
	l.add("restart_timeout 1 4")
	w.addChangingBridgeLines(l)
	switch {
	case setup.BridgeDefaults:
	case setup.BridgeV5:
		l.add("bridge_protocol_version mqttv50")
	default:
		l.add("bridge_protocol_version mqttv311")
	}
	for _, line := range setup.Bridge {
		switch {
		case line.LocalPrefix+line.RemotePrefix != "":
			l.add("topic %s %s %d %q %q",
				line.Pattern, line.Direction, line.QoS, line.LocalPrefix, line.RemotePrefix)
		case setup.BridgeDefaults:
			l.add("topic %s %s", line.Pattern, line.Direction)
		default:
			l.add("topic %s %s %d", line.Pattern, line.Direction, line.QoS)
		}
	}
}
