package world

import (
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/simnet"
)

// neededOptions are those without which a layout or a feature cannot be played.
var neededOptions = strings.Fields(`
	allow_anonymous persistence persistence_location listener mount_point tenant_from
	admin_listener admin_proxy_auth admin_proxy_admin
	flow_file cluster_name cluster_listener cluster_seed cluster_secret_file cluster_insecure
	delayed_messages presence things
	rules_file password_file auth_ban_attempts auth_ban_delay
	connection address remote_clientid topic bridge_protocol_version
	restart_timeout keepalive_interval`)

func TestAPlanWithTheDefaultsWritesOnlyWhatItNeeds(t *testing.T) {
	for seed := range uint64(200) {
		p := plan.Generate(seed, plan.Options{Clients: 1})
		w := &world{plan: p, history: &history.History{Plan: p}}
		n := &node{world: w, host: simnet.New(0, seed).AddHost(addressOf(nodeAddresses, 0))}
		var others []string
		for line := range strings.Lines(n.configText("data")) {
			if option := strings.Fields(line)[0]; !slices.Contains(neededOptions, option) {
				others = append(others, option)
			}
		}
		if p.HasDefaults() != (len(others) == 0) {
			t.Errorf("seed %d: HasDefaults is %t beside %v", seed, p.HasDefaults(), others)
		}
	}
}
