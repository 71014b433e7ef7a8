package access_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestATokenGivesOnlyTheRightsOfItsSubject(t *testing.T) {
	t.Parallel()
	dir, secret := t.TempDir(), strings.Repeat("s", 32)
	servertest.Write(t, filepath.Join(dir, "secret"), secret)
	servertest.Write(t, filepath.Join(dir, "acl"), "user backend\ntopic #\n")
	configure := func(t *testing.T, line string) *config.Config {
		return servertest.Configure(t, "auth_jwt_secret_file "+filepath.Join(dir, "secret"),
			"acl_file "+filepath.Join(dir, "acl"), line)
	}
	for name, c := range map[string]struct {
		line, problem string
		claims        map[string]any
		login, write  mqtt.ReasonCode
	}{
		"its own name": {claims: map[string]any{"sub": "backend"}},
		"another name": {
			claims: map[string]any{"sub": "sensor"}, write: mqtt.NotAuthorized,
			problem: "'auth_jwt_username_claim sub'. 'auth_jwt_trust_username true'",
		},
		"no subject": {
			claims: map[string]any{"login": "backend"}, write: mqtt.NotAuthorized,
			problem: "add 'auth_jwt_username_claim login'",
		},
		"the name is the client id": {
			line: "use_username_as_clientid true", claims: map[string]any{"sub": "sensor"},
			login: mqtt.NotAuthorized, problem: "was refused",
		},
		"another claim is checked": {
			line:   "auth_jwt_check login ${username}",
			claims: map[string]any{"sub": "7", "login": "backend"},
		},
		"trusted": {line: "auth_jwt_trust_username true", claims: map[string]any{"sub": "sensor"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := configure(t, c.line)
			s := start(t, cfg, nil)
			c.claims["exp"] = time.Now().Unix() + 100
			client, code := servertest.Login(t, s, "backend", token(t, secret, c.claims))
			problem, _ := s.Authenticator.UsernameProblems()
			if code != c.login || !strings.Contains(problem, c.problem) ||
				(problem == "") != (c.problem == "") {
				t.Fatalf("the login gets %v, and the problem is %q", code, problem)
			}
			if code.Failed() {
				return
			}
			s.mustReload(t, cfg)
			if code := client.Publish("valve/set", "open", 1); code.Failed() != c.write.Failed() {
				t.Errorf("a message gets %v", code)
			}
		})
	}
}

func TestAClientLogsInAgainIfAReloadChangesWhetherItKeepsItsName(t *testing.T) {
	t.Parallel()
	path, secret := filepath.Join(t.TempDir(), "secret"), strings.Repeat("s", 32)
	servertest.Write(t, path, secret)
	cfg := servertest.Configure(t, "auth_jwt_secret_file "+path)
	s := start(t, cfg, nil)
	for _, trusts := range []bool{true, false} {
		client, _ := servertest.Login(t, s, "backend",
			token(t, secret, map[string]any{"sub": "sensor", "exp": time.Now().Unix() + 100}))
		client.Ping()
		cfg.Listeners[0].Auth.JWT.TrustUsername = trusts
		s.mustReload(t, cfg)
		if end := servertest.Expect[*mqtt.Disconnect](client); end.Reason != mqtt.NotAuthorized {
			t.Errorf("with auth_jwt_trust_username %v: %v", trusts, end.Reason)
		}
	}
}
