package acl

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// MaxGrant is how many rules may come with a login.
const MaxGrant = 1000

// grantName stands for a Grant where a file would be named.
const grantName = "the acl of the login"

// A Grant is the rights that come with a login: the member acl of a token, or of the answer of a
// web server, and what Extend adds. It does not change, so clients may share it.
type Grant struct {
	rules   *Rules
	list    []GrantRule
	only    bool     // what no rule allows is denied, whatever the listener's rules say
	all     bool     // the client is a superuser
	answers *Answers // about what no rule matches; may be nil
}

// A Granter is a broker.Client.Auth with a Grant. It is asked if Client.Granted is set.
type Granter interface{ Grant() *Grant }

// GrantRule is an element of the form that is a list.
type GrantRule struct {
	Permission, Action, Topic string
	QoS                       []int
	Retain                    *bool
	// The rule is only for clients that match these regular expressions and this network, if set.
	UserPattern, ClientPattern, Network string

	From string // the option that has fetched it
	// Access replaces Permission and Action in the rules of mosquitto-go-auth, which only allow.
	Access Actions
	form   TopicForm // of Topic, with Access
}

// ParseGrant reads the JSON of a Grant. It returns nil for no text. null is an empty list: that is
// how many programs write one.
func ParseGrant(text []byte) (*Grant, error) {
	text = bytes.TrimSpace(text)
	if len(text) == 0 {
		return nil, nil
	}
	g := &Grant{only: text[0] == '{'}
	list, err := grantRules(text, g.only)
	if err != nil {
		return nil, fmt.Errorf("acl: %w", err)
	}
	return g.with(list)
}

// with compiles the rules of a new Grant.
func (g *Grant) with(list []GrantRule) (*Grant, error) {
	if len(list) > MaxGrant {
		return nil, fmt.Errorf("acl: expected at most %d rules, not %d", MaxGrant, len(list))
	}
	m := Model{Name: grantName, Default: g.reason}
	for i, r := range list {
		rules, err := r.compile()
		if err != nil {
			return nil, fmt.Errorf("%s: rule %d: %w", cmp.Or(r.From, "acl"), i+1, err)
		}
		for _, rule := range rules {
			rule.ID, rule.File, rule.Line = uint32(len(m.Rules)), cmp.Or(r.From, grantName), i+1
			m.Rules = append(m.Rules, rule)
		}
	}
	g.rules, g.list = m.Compile(), list
	return g, nil
}

// reason says what decides if no rule does.
func (g *Grant) reason(broker.Action) string {
	switch {
	case g.all:
		return "it is a superuser"
	case g.answers != nil:
		return "auth_http_acl_url has not allowed it"
	}
	return "no rule allows it"
}

// grantRules returns the rules of either form as a list.
func grantRules(text []byte, isObject bool) (list []GrantRule, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	var lists struct{ Pub, Sub, All []string }
	var objects []map[string]any
	if isObject {
		err = d.Decode(&lists)
	} else {
		err = d.Decode(&objects)
	}
	if err != nil {
		return nil, fmt.Errorf("expected a list of rules with permission, action, topic, qos and "+
			"retain, or an object with the lists pub, sub and all: %.200s",
			strings.TrimPrefix(err.Error(), "json: "))
	}
	for i, fields := range objects {
		rules, err := ReadRule("", fields)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		list = append(list, rules...)
	}
	allow := func(action string, topics []string) {
		for _, topic := range topics {
			list = append(list, GrantRule{Permission: "allow", Action: action, Topic: topic})
		}
	}
	allow("publish", lists.Pub)
	allow("subscribe", lists.Sub)
	allow("all", lists.All)
	return list, nil
}

func (r GrantRule) checkWords() error {
	switch {
	case r.Permission != "allow" && r.Permission != "deny":
		return errors.New("expected the permission allow or deny")
	case !slices.Contains([]string{"publish", "subscribe", "all"}, r.Action):
		return errors.New("expected the action publish, subscribe or all")
	}
	return nil
}

// compile returns one Rule for each kind of request that r is about.
func (r GrantRule) compile() (rules []*Rule, err error) {
	if r.Access != 0 {
		return r.compileAccess()
	}
	if err := r.checkWords(); err != nil {
		return nil, err
	}
	clients, err := r.clientConditions()
	if err != nil {
		return nil, err
	}
	filter, err := grantFilter(r.Topic)
	if err != nil {
		return nil, err
	}
	add := func(conditions []condition, actions ...broker.Action) {
		rules = append(rules, &Rule{
			Text: r.Permission + " " + r.Action + " " + r.Topic, Allow: r.Permission == "allow",
			Actions: ActionsOf(actions...), Topics: []Filter{filter},
			conditions: slices.Concat(clients, conditions),
		})
	}
	var qos, retain []condition
	if r.QoS != nil {
		qos = []condition{{key: keyNamed("qos"), text: fmt.Sprint("qos ", r.QoS)}}
		for _, n := range r.QoS {
			qos[0].ranges = append(qos[0].ranges, span{n, n})
		}
	}
	if on := r.Retain; on != nil {
		retain = []condition{{key: keyNamed("retain"), text: fmt.Sprint("retain ", *on), on: *on}}
	}
	// No message has such a topic.
	onlyFilter := filter.match == Same && hasWildcard(filter.text)
	if r.Action != "subscribe" && !onlyFilter {
		add(slices.Concat(qos, retain), broker.ActionPublish, broker.ActionWill)
	}
	if r.Action != "publish" {
		add(qos, broker.ActionSubscribe)
		switch {
		case r.Permission == "allow" && qos != nil: // a subscription gets lower QoS, too
			upTo := qos[0]
			upTo.ranges = []span{{0, slices.Max(r.QoS)}}
			add([]condition{upTo}, broker.ActionReceive)
		case r.Permission == "allow":
			add(nil, broker.ActionReceive)
		case !onlyFilter: // which says nothing about the messages of other subscriptions
			add(qos, broker.ActionReceive)
		}
	}
	return rules, nil
}

// grantMarks finds the placeholders in the topic of a Grant, and other percent signs.
var grantMarks = lazyregexp.New(`\$\{[^}]*\}|%[uc]?`)

// grantPlaceholders has what they are in a rules file.
var grantPlaceholders = map[string]string{
	"${username}": "%u", "${clientid}": "%c", "${cert_common_name}": "%n", "${peerhost}": "%i",
	"${$}": "$", "%u": "%u", "%c": "%c", "%": "%%",
}

func grantFilter(text string) (f Filter, err error) {
	if same, ok := strings.CutPrefix(text, "eq "); ok {
		return parseFilter(same, Same, readNone)
	}
	text = grantMarks.ReplaceAllStringFunc(text, func(mark string) string {
		mark = strings.Replace(mark, "${.", "${", 1)
		if name, ok := strings.CutPrefix(mark, "${client_attrs."); ok {
			return "%{" + name
		}
		if grantPlaceholders[mark] == "" {
			err = fmt.Errorf("expected ${username}, ${clientid}, ${cert_common_name}, "+
				"${peerhost} or ${client_attrs.NAME}, not %.50q", mark)
		}
		return grantPlaceholders[mark]
	})
	if err != nil {
		return f, err
	}
	return parseFilter(text, Covers, readRules)
}
