//go:build e2e

package interop

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMQTTJSHasTheACLOfATokenByJose(t *testing.T) {
	t.Parallel()
	runScenario(t, "token", func(service string) []string {
		return []string{"auth_jwt_jwks_url " + service, "auth_jwt_username_claim sub"}
	})
}

func TestMQTTJSHasTheACLOfAnHTTPService(t *testing.T) {
	t.Parallel()
	runScenario(t, "login", func(service string) []string {
		return []string{"auth_http_url " + service, "auth_timeout 60"}
	})
}

func TestAHookInNodeChangesRefusesAndDelaysOnlyThePublisher(t *testing.T) {
	t.Parallel()
	runScenario(t, "hook", func(service string) []string {
		return []string{"allow_anonymous true", fileOption(t, "flow_file",
			`connector.c = {type = "http", url = "`+service+`"}
			validation.v = {sql = "SELECT * FROM 'orders/#'", connector = "c", timeout = "1m"}`)}
	})
}

func TestCurlPublishesOnlyToTheTopicsOfItsDevice(t *testing.T) {
	t.Parallel()
	curl, port := testenv.Program(t, "curl", "curl"), testenv.FreePort(t)
	s := startSite(t, fmt.Sprintf("listener %d 127.0.0.1", port), "protocol http_api",
		"http_topics true",
		fileOption(t, "password_file", "1:"+servertest.SecretHash+"\n2:"+servertest.OtherHash),
		fileOption(t, "acl_file", "pattern write dev/%u/#\npattern read dev/#"))
	reader := s.mosquittoSub("-u", "2", "-P", "other", "-t", "dev/#")
	for _, c := range []struct{ login, topic, status string }{
		{"1:secret", "dev/2/a", "403"},
		{"2:secret", "dev/2/a", "401"},
		{"1:secret", "dev/1/a", "204"},
	} {
		p := start(t, curl, "-s", "--noproxy", "*", "-w", "\nstatus %{http_code}\n", "-u", c.login,
			"-d", "21.5", fmt.Sprintf("http://127.0.0.1:%d/topics/%s", port, c.topic))
		if got := p.await("status "); got != c.status {
			t.Errorf("%s to %s: status %s, want %s", c.login, c.topic, got, c.status)
		}
	}
	if got := reader.await("MSG "); got != "dev/1/a 21.5" {
		t.Errorf("the first message is %q", got)
	}
}
