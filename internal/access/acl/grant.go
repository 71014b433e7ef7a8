package acl

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// MaxGrant is how many rules may come with a login.
const MaxGrant = 1000

// grantName stands for a Grant where a file would be named.
const grantName = "the acl of the login"

// A Grant is the rights that come with a login: the member acl of a token, or of the answer of a
// web server. Its two forms are EMQX's. It does not change, so clients may share it.
type Grant struct {
	rules *Rules
	only  bool // what no rule allows is denied, whatever the listener's rules say
}

// A Granter is a broker.Client.Auth with a Grant. It is asked if Client.Granted is set.
type Granter interface{ Grant() *Grant }

// grantRule is an element of the form that is a list.
type grantRule struct {
	Permission string `json:"permission"`
	Action     string `json:"action"`
	Topic      string `json:"topic"`
	QoS        []int  `json:"qos,omitempty"`
	Retain     *bool  `json:"retain,omitempty"`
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
	if len(list) > MaxGrant {
		return nil, fmt.Errorf("acl: expected at most %d rules, not %d", MaxGrant, len(list))
	}
	m := Model{Name: grantName, Default: func(broker.Action) string { return "no rule allows it" }}
	for i, r := range list {
		rules, err := r.compile()
		if err != nil {
			return nil, fmt.Errorf("acl: rule %d: %w", i+1, err)
		}
		for _, rule := range rules {
			rule.ID, rule.File, rule.Line = uint32(len(m.Rules)), grantName, i+1
			m.Rules = append(m.Rules, rule)
		}
	}
	g.rules = m.Compile()
	return g, nil
}

// grantRules returns the rules of either form as a list.
func grantRules(text []byte, isObject bool) (list []grantRule, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	var lists struct{ Pub, Sub, All []string }
	if isObject {
		err = d.Decode(&lists)
	} else {
		err = d.Decode(&list)
	}
	if err != nil {
		return nil, fmt.Errorf("expected a list of rules with permission, action, topic, qos and "+
			"retain, or an object with the lists pub, sub and all: %.200s",
			strings.TrimPrefix(err.Error(), "json: "))
	}
	allow := func(action string, topics []string) {
		for _, topic := range topics {
			list = append(list, grantRule{Permission: "allow", Action: action, Topic: topic})
		}
	}
	allow("publish", lists.Pub)
	allow("subscribe", lists.Sub)
	allow("all", lists.All)
	return list, nil
}

// compile returns one Rule for each kind of request that r is about.
func (r grantRule) compile() (rules []*Rule, err error) {
	switch {
	case r.Permission != "allow" && r.Permission != "deny":
		return nil, errors.New("expected the permission allow or deny")
	case !slices.Contains([]string{"publish", "subscribe", "all"}, r.Action):
		return nil, errors.New("expected the action publish, subscribe or all")
	case r.QoS != nil && (len(r.QoS) == 0 || slices.Min(r.QoS) < 0 || slices.Max(r.QoS) > 2):
		return nil, errors.New("expected a list of 0, 1 and 2 in qos")
	}
	filter, err := grantFilter(r.Topic)
	if err != nil {
		return nil, err
	}
	add := func(conditions []condition, actions ...broker.Action) {
		rules = append(rules, &Rule{
			Text: r.Permission + " " + r.Action + " " + r.Topic, Allow: r.Permission == "allow",
			Actions: ActionsOf(actions...), Topics: []Filter{filter}, conditions: conditions,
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
var grantMarks = regexp.MustCompile(`\$\{[^}]*\}|%[uc]?`)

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

// granted is the Grant of one client.
type granted struct {
	set
	mount string // of the listener: a Grant has topics as the client sees them
	only  bool
}

// A say is what a Grant says about a request.
type say uint8

const (
	saysNothing say = iota // the rules of the listener decide
	saysYes                // only a rule of the listener that denies it counts
	saysNo
)

// grantedTo returns the Grant of a client, or nil if it has none or it is not known any more.
func (o *inForce) grantedTo(c *broker.Client) *granted {
	by, ok := c.Auth.(Granter)
	if !c.Granted || !ok {
		return nil
	}
	g := by.Grant()
	return &granted{g.rules.setOf(c), o.MountPoints[c.Listener], g.only}
}

// asks returns the request as the Grant sees it.
func (g *granted) asks(q broker.Access) *broker.Access {
	q.Topic = q.Topic[min(len(g.mount), len(q.Topic)):]
	return &q
}

// login returns what the Grant of a client says, and the rule that says it, if any.
func (r *rights) login(q *broker.Access) (say, *Rule) {
	g := r.granted
	switch {
	case !q.Client.Granted, q.Action == broker.ActionConnect, q.Action == broker.ActionUnsubscribe:
		return saysNothing, nil
	case g == nil && q.Client.Partial: // it was allowed when the broker accepted the message
		return saysYes, nil
	case g == nil:
		return saysNothing, nil
	}
	switch allow, rule := g.decide(g.asks(*q)); {
	case rule != nil && allow:
		return saysYes, rule
	case rule != nil || !allow && (g.only || len(r.sets) == 0):
		return saysNo, rule
	}
	return saysNothing, nil
}
