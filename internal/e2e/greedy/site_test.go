//go:build e2e && linux

package greedy

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const memoryLimit = 128_000_000

// The broker for tenants has this operator of its own.
const operatorName, operatorPassword = "operator", "the password"

type object = map[string]any

// site is a broker in a process of its own.
type site struct {
	testing.TB
	config  *nodetest.Config
	process *testenv.Process
	// These are addresses on loopback. Only mqtt is set for the public broker.
	mqtt, admin, aws, http string
}

func freeAddress(t testing.TB) (address, listener string) {
	port := testenv.FreePort(t)
	return fmt.Sprint("127.0.0.1:", port), fmt.Sprint(port, " 127.0.0.1")
}

// tenantRules lets tenants have streams, which they cannot by default, and sets no other limit.
const tenantRules = "limit per=tenant stream_bytes=10M\ndefault allow\n"

// startTenants starts a broker for tenants that have the default limits.
func startTenants(t testing.TB) *site {
	s := &site{TB: t}
	var admin, aws, http string
	s.admin, admin = freeAddress(t)
	s.aws, aws = freeAddress(t)
	s.http, http = freeAddress(t)
	rules := testenv.WriteFile(t, filepath.Join(t.TempDir(), "rules"), tenantRules)
	s.config = nodetest.OnPort(t, "tenant_from user:@", "things true", "allow_anonymous true",
		fmt.Sprint("memory_limit ", memoryLimit), "tenant_allow_hosts 127.0.0.1",
		"admin_listener "+admin, "listener "+aws, "protocol aws_api",
		"listener "+http, "protocol http_api", "http_topics true", "rules_file "+rules)
	s.config.DataDir, s.mqtt = s.config.Dir, s.config.Address()
	s.start()
	root, err := client.New(client.Options{Socket: s.config.AdminSocket})
	s.check(err)
	operator := object{"name": operatorName, "password": operatorPassword, "role": "admin"}
	s.check(root.Do(s.Context(), "POST", "/accounts", nil, operator, nil))
	return s
}

// startPublic starts examples/public.conf on loopback, without ACME.
func startPublic(t testing.TB) *site {
	s := &site{TB: t}
	dir := testenv.ShortDir(t)
	example := func(name string) string {
		return string(testenv.ReadFile(t, "../../../examples/"+name))
	}
	testenv.WriteFile(t, filepath.Join(dir, "public.rules"), example("public.rules"))
	testenv.WriteFile(t, filepath.Join(dir, "public.passwd"), "rw:"+servertest.SecretHash)
	cert := exec.Command(clitest.Binary, "cert", "server", "localhost")
	cert.Dir = dir
	if out, err := cert.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	conf := strings.NewReplacer("acme_domain", "#", "/var/lib/unio", dir, "/etc/unio", dir,
		"/server.", "/localhost.", "/expired.", "/localhost.").Replace(example("public.conf"))
	listeners := regexp.MustCompile(`(?m)^listener \d+`)
	conf = listeners.ReplaceAllStringFunc(conf, func(line string) string {
		address, listener := freeAddress(t)
		if line == "listener 1883" {
			s.mqtt = address
		}
		return "listener " + listener
	})
	s.config = &nodetest.Config{Dir: dir, Lines: []string{"admin_listener off", conf}}
	s.start()
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) start() {
	s.Helper()
	s.check(s.config.WriteFile())
	p, err := nodetest.Launch(exec.Command(clitest.Binary, "-c", s.config.File()), testenv.Patience)
	s.check(err)
	s.Cleanup(p.Kill)
	s.process = p
}

// peakRSS returns the most bytes that the broker has had in memory.
func (s *site) peakRSS() int {
	s.Helper()
	status := testenv.ReadFile(s, fmt.Sprintf("/proc/%d/status", s.process.Cmd.Process.Pid))
	found := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)
	if found == nil {
		s.Fatalf("the broker has ended:\n%s", lastLines(s.process))
	}
	kilobytes, err := strconv.Atoi(string(found[1]))
	s.check(err)
	return kilobytes << 10
}

func lastLines(p *testenv.Process) string {
	return strings.Join(p.Since(max(p.Mark()-100, 0)), "\n")
}

// A user is a tenant, or an anonymous user of the public broker.
type user struct {
	*site
	tenant string     // empty: none
	from   net.Dialer // with the user's own address

	operator          *client.Client
	awsKey, awsSecret string
}

// anonymous returns a user whose address is 127.0.0.n.
func (s *site) anonymous(n byte) *user {
	return &user{site: s, from: net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, n)}}}
}

// addTenant creates a tenant with the user ann, and with keys for the APIs.
func (s *site) addTenant(name string, n byte) *user {
	s.Helper()
	u := s.anonymous(n)
	u.tenant = name
	root, err := client.New(client.Options{Socket: s.config.AdminSocket})
	s.check(err)
	s.check(root.Do(s.Context(), "POST", "/tenants", nil, object{"name": name}, nil))
	var key struct{ ID, Secret string }
	wanted := object{"name": name, "tenant": name}
	wanted["scopes"] = slices.DeleteFunc(accounts.Admin.Scopes(),
		func(scope accounts.Scope) bool { return scope == accounts.ManageAccounts })
	s.check(root.Do(s.Context(), "POST", "/keys", nil, wanted, &key))
	u.operator, err = client.New(client.Options{URL: "http://" + s.admin, Key: key.Secret})
	s.check(err)
	s.check(u.ask("PUT", "/tenants/"+name+"/users/ann", object{"password": name}, nil))
	s.check(u.ask("POST", "/thing-keys", object{"name": "sdk", "admin": true}, &key))
	u.awsKey, u.awsSecret = key.ID, key.Secret
	return u
}
