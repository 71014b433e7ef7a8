//go:build e2e

package compat

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
)

// describeServed describes what a running broker offers over HTTP and on its own topics.
func describeServed(t *testing.T, v, _ *version, known facts) facts {
	n, web := newNode(t), freeAddr(t)
	users, rules := filepath.Join(n.dir, "users"), filepath.Join(n.dir, "rules")
	write(t, users, "ann:"+servertest.SecretHash+"\n")
	write(t, rules, "user ann\ntopic /api/#\n")
	n.add("", "enable_control_api true", listener("listener", web), "protocol http_api",
		"password_file "+users, "acl_file "+rules)
	n.start(t, v)

	f := facts{}
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("ann:secret"))
	describeSys(t, f, n, known) // first, so that systree is complete
	for _, route := range []string{
		"version", "listeners", "systree", "bans",
		"explain?action=publish&client=c&user=ann&topic=t",
	} {
		body, err := request(web, login, "GET", "/api/v1/"+route, nil)
		must(t, err)
		path, _, _ := strings.Cut(route, "?")
		describeBody(f, "http_api "+path, body)
	}
	for _, name := range []string{"listListeners", "listPlugins"} {
		describeJSON(f, "$CONTROL "+name,
			control(t, connect(t, n.addr, visitor()), "broker", object{"command": name}))
	}
	describeAdmin(t, f, n)
	n.stop(t)
	return f
}

// describeBody describes an answer that is JSON or plain text.
func describeBody(f facts, subject, body string) {
	var value any
	if json.Unmarshal([]byte(body), &value) != nil {
		f.is(subject, fixed, "text")
	}
	describeJSON(f, subject, value)
}

// describeJSON records the type of a value, and those of the values in it.
func describeJSON(f facts, subject string, value any) {
	switch value := value.(type) {
	case nil:
	case object:
		f.is(subject, fixed, "object")
		for key, member := range value {
			describeJSON(f, subject+"."+key, member)
		}
	case []any:
		f.is(subject, fixed, "array")
		for _, element := range value {
			describeJSON(f, subject+".[]", element)
		}
	default:
		f.is(subject, fixed, fmt.Sprintf("%T", value))
	}
}

// describeSys lists the topics below $SYS. The broker publishes them in rounds, each with its
// uptime, and some only when they change. So it takes at least two whole rounds, and more while a
// known topic is missing.
func describeSys(t *testing.T, f facts, n *node, known facts) {
	lacking := func() bool {
		for subject := range known {
			if _, ok := f[subject]; !ok && strings.HasPrefix(subject, "$SYS/") {
				return true
			}
		}
		return false
	}
	c := connect(t, n.addr, visitor())
	c.Subscribe("$SYS/#", 0)
	for rounds := 0; rounds < 3 || rounds < 10 && lacking(); {
		m := c.Message()
		f.has(string(m.Topic))
		if string(m.Topic) == "$SYS/broker/uptime" && !m.Retain {
			rounds++
		}
	}
	leave(c)
}

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (unio_\w+) (\w+)`)
	metricSample = regexp.MustCompile(`(?m)^(unio_\w+)\{(.*)\}`)
	metricLabel  = regexp.MustCompile(`(\w+)="`)
)

func describeAdmin(t *testing.T, f facts, n *node) {
	page, err := request(n.socket, "", "GET", "/metrics", nil)
	must(t, err)
	for _, m := range metricType.FindAllStringSubmatch(page, -1) {
		f.is("metric "+m[1], fixed, m[2])
	}
	for _, m := range metricSample.FindAllStringSubmatch(page, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			f.has("metric " + m[1] + " label " + label[1])
		}
	}
	for _, path := range []string{"/healthz", "/readyz"} {
		body, err := request(n.admin, "", "GET", path, nil)
		must(t, err)
		describeBody(f, path, body)
	}
	ask[openAPI](t, n, "GET", "/openapi.json", nil).describe(f)
}
