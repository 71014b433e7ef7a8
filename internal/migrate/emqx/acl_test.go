package emqx_test

import (
	"net"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/migrate/emqx"
)

var actions = map[string]broker.Action{
	"publish": broker.ActionPublish, "subscribe": broker.ActionSubscribe,
	"receive": broker.ActionReceive,
}

// convert returns the rules for an acl.conf. The user root is a superuser.
func convert(t *testing.T, text string) (*acl.Rules, *emqx.Report) {
	t.Helper()
	var report emqx.Report
	source, err := emqx.ReadACL("acl.conf", []byte(text), &report)
	if err != nil {
		t.Fatal(err)
	}
	converted := source.RulesFile([]string{"root"}, false, &report)
	file, err := acl.ParseRules("rules", converted)
	if err != nil {
		t.Fatalf("%v\n%s", err, converted)
	}
	return file.Compile(), &report
}

// expect checks requests of the form [!]USER ACTION TOPIC [qos1] [retain], where ! means that it is
// denied. Each client has the id id-USER and the address 10.1.2.3.
func expect(t *testing.T, rules *acl.Rules, requests []string) {
	t.Helper()
	for _, request := range requests {
		text, isDenied := strings.CutPrefix(request, "!")
		words := strings.Fields(text)
		q := broker.Access{
			Client: &broker.Client{
				ID: "id-" + words[0], Username: words[0], HasUsername: true,
				RemoteAddr: &net.TCPAddr{IP: net.IPv4(10, 1, 2, 3)},
			},
			Action: actions[words[1]], Topic: []byte(words[2]),
			Retain: strings.HasSuffix(text, " retain"),
		}
		if strings.Contains(text, " qos1") {
			q.QoS = 1
		}
		if rules.Authorize(q) == isDenied {
			t.Errorf("wrong decision for %s", request)
		}
	}
}

func TestConvertedRulesDecideAsEMQXDoes(t *testing.T) {
	t.Parallel()
	for text, requests := range map[string][]string{
		"": {"!ann publish a", "root publish a", "root subscribe $SYS/#", "root receive a"},
		`{allow, {username, {re, "^ann$"}}, subscribe, ["$SYS/#"]}.
		 {deny, all, subscribe, ["$SYS/#", {eq, "#"}, "eq +/#"]}. {allow, all}. {deny, all}.`: {
			"ann subscribe $SYS/a", "ann receive $SYS/a", "!anna subscribe $SYS/a",
			"!ann subscribe #", "!ann subscribe +/#", "ann subscribe a/#", "ann publish $x/y",
			"root subscribe #",
		},
		`{allow, all, all, ["u/${username}/#", "c/x${clientid}", "5%/${other}", "a,b"]}.`: {
			"ann publish u/ann/a", "!ann publish u/bob/a", "ann subscribe c/xid-ann",
			"ann publish 5%/${other}", "ann publish a,b", "!ann publish a", "!ann receive u/bob",
		},
		`{deny, all, subscribe, ["a/secret"]}. {allow, all, subscribe, ["a/#", {eq, "b/+"}]}.`: {
			"!ann subscribe a/secret", "ann subscribe a/#", "ann receive a/secret",
			"ann subscribe b/+", "!ann subscribe b/c", "ann receive b/c",
		},
		`{allow, all, {all, [{qos, [1, 2]}, {retain, false}]}, ["a"]}.`: {
			"ann publish a qos1", "!ann publish a", "!ann publish a qos1 retain",
			"ann subscribe a qos1", "!ann subscribe a", "ann receive a retain",
		},
		`{allow, {'and', [{ipaddr, "10.1.9.9/16"},
		  {'or', [{user, <<"a*">>}, {client, "id-" "b"}]}]}, publish, ["a"]}.
		 {allow, {ipaddrs, ["::1", "10.1.2.4"]}, publish, ["b"]}.
		 {allow, {'or', []}, all, all}. {allow, {ipaddrs, []}, all, all}. {allow, all, all, []}.`: {
			"a* publish a", "!ann publish a", "b publish a", "!b publish b",
		},
		`{allow, {user, {re, "^(ann|b[0-2])$|-dev\\.?x"}}, publish, ["a"]}.`: {
			"ann publish a", "b2 publish a", "!b3 publish a", "!anna publish a",
			"my-dev.x1 publish a", "-devx publish a", "!-devax publish a",
		},
		`{allow, {user, "ann"}, all, all}. {deny, all, all, ["$aws/things/#"]}.
		 {deny, {user, "bob"}, all, all}. {allow, all}.`: {
			"ann publish $aws/things/a", "!eve publish $aws/things/a", "!bob subscribe $x",
		},
		"\ufeff% EMQX 4\r\n{allow, {user, all}, pubsub, [\"%u/%c\"]}.\r\n" +
			`{deny, all, subscribe, ["#"]}. {allow, all}.`: {
			"ann subscribe ann/id-ann", "!ann subscribe bob/id-bob", "!ann subscribe $SYS/#",
		},
	} {
		rules, report := convert(t, text)
		expect(t, rules, requests)
		if left := report.Left.Texts(); len(left) > 0 {
			t.Errorf("%s: left %q", text, left)
		}
	}
}

func TestWhatCannotBeConvertedIsNamedAndOpensNothing(t *testing.T) {
	t.Parallel()
	// For EMQX, each of these may apply to ann and the topic a/ann.
	for _, rule := range []string{
		`{zone, "default"}, all, ["a/#"]`,
		`{listener, {re, "^tcp:"}}, all, all`,
		`{security_profile, legacy}`,
		`{client_attr, "site", "north"}, all, ["a/#"]`,
		`{user, {re, "^a[a-z]+$"}}, all, ["a/#"]`,
		`{user, {re, "^(?!bob)"}}, all, ["a/#"]`,
		`{user, {re, "^[a-z]{3}$"}}, all, ["a/#"]`,
		`{user, all}, all, ["a/#"]`,
		`{ipaddr, "10.66051"}, all, ["a/#"]`,
		`{'and', [{user, {re, "^a"}}, {user, {re, "n$"}}]}, all, ["a/#"]`,
		`{'and', [{user, "ann"}, {zone, "default"}]}, all, ["a/#"]`,
		`{'or', [{user, "bob"}, {zone, "default"}]}, all, ["a/#"]`,
		`all, all, ["a/${zone}"]`,
		`all, all, ["${client_attrs.site}"]`,
		`all, all, ["a/%u"]`,
	} {
		for _, text := range []string{
			"{deny, " + rule + "}.\n{allow, all}.", "{allow, " + rule + "}.\n{deny, all}.",
		} {
			t.Run(text, func(t *testing.T) {
				t.Parallel()
				rules, report := convert(t, text)
				expect(t, rules, []string{"!ann publish a/ann", "!ann subscribe a/ann"})
				if left := report.Left.Texts(); len(left) != 1 ||
					!strings.HasPrefix(left[0], "acl.conf:1: ") {
					t.Errorf("left %q", left)
				}
			})
		}
	}
}

func TestAWidenedDenialKeepsWhatIsKnownOfIt(t *testing.T) {
	t.Parallel()
	rules, _ := convert(t, `{deny, {user, {re, "^dev-[0-9]+$"}}, publish, ["a/${zone}/x"]}.
		{allow, all}.`)
	expect(t, rules, []string{
		"!dev-1 publish a/b/x", "ann publish a/b/x", "dev-1 publish b", "dev-1 subscribe a/b/x",
	})
}

func TestDifferencesAreNamed(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{deny, all, all, ["a/b/#"]}. {allow, all, all, ["a/#"]}.`:   "1: the rule also refuses",
		`{deny, all, all, ["#"]}. {allow, all}.`:                     "1: a filter that begins",
		"{allow, all, all, [\"+\"]}.\n{allow, all, all, [\"a/+\"]}.": "1,2: a filter that ends",
		`{allow, all, all, ["a/#/b"]}.`:                              "is not a valid filter",
		`{allow, all, all, ["${client_id}"]}.`:                       "is no placeholder",
		`{allow, all, {all, [{qso, 1}]}, ["a"]}.`:                    "{qso, 1} has no effect",
		"{deny, all}.\n{allow, all}.":                                "2: the rule is left out",
	} {
		_, report := convert(t, text)
		if got := strings.Join(report.Differences.Texts(), "\n"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestAFileThatEMQXRefusesIsAnError(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"# comment":                            "1: expected % before a comment",
		"authorization { no_match = deny }":    "1: expected a rule of acl.conf",
		"\n{deny, all}\n{allow, all}.":         "2: expected a full stop",
		"{deny, all,\n all [\"a\"]}.":          "2: expected a comma or }",
		`{deny, all, all, ["a]}.`:              "expected a closing quote",
		`{deny, all, all, ["a",]}.`:            "expected a word",
		`{deny, all, all, "a"}.`:               "expected all or a list of topics",
		`{deny, all, read, ["a"]}.`:            "expected the action",
		`{deny, {group, "a"}, all, ["a"]}.`:    "expected clients",
		`{deny, all, {all, [{qos, 3}]}, all}.`: "expected 0, 1 or 2",
		"{allow, all}.\n{refuse, all}.":        "2: expected {allow or deny",
		strings.Repeat("{", 100):               "levels of brackets",
	} {
		_, err := emqx.ReadACL("acl.conf", []byte(text), &emqx.Report{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
