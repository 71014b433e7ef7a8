package newdevice

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/topic"
)

const (
	maxRules  = 256 << 10 // bytes; the console cannot save a longer text
	maxFilter = 200       // bytes
)

var errRulesFull = errors.New("the console's rules are full. For many devices, one rule does: " +
	"allow read,write topic=%u/#")

// othersKeepTheirRights begins a text of rules, which would otherwise deny what it does not allow.
// "default allow" would open all topics to a token, and close the HTTP API.
const othersKeepTheirRights = "default pass  # Clients without a line here keep their rights.\n"

func checkFilter(filter string) error {
	if len(filter) > maxFilter || strings.ContainsFunc(filter, unicode.IsControl) {
		return fmt.Errorf("expected filters of at most %d bytes, without control characters",
			maxFilter)
	}
	if strings.HasPrefix(filter, "$share/") {
		return fmt.Errorf("%q: expected the filter without $share/GROUP/", filter)
	}
	if err := topic.ValidFilter(filter); err != nil {
		return fmt.Errorf("%q: %w", filter, err)
	}
	return nil
}

// withDevice returns rules that also confine a user to some filters. The new lines come last, so
// that the operator's own lines decide first. They replace those of an earlier device of the name.
func withDevice(rules, name string, filters []string) (string, error) {
	mark := "  # device " + name
	var text strings.Builder
	if strings.TrimSpace(rules) == "" {
		text.WriteString(othersKeepTheirRights)
	}
	for line := range strings.Lines(rules) {
		line = strings.TrimRight(line, "\r\n")
		if !strings.HasSuffix(line, mark) {
			text.WriteString(line + "\n")
		}
	}
	values := make([]string, len(filters))
	for i, filter := range filters {
		values[i] = acl.Quote(strings.ReplaceAll(filter, "%", "%%"))
	}
	// A tenant may have a user of the same name.
	who := "user=" + acl.Quote(name) + " tenant!=*"
	fmt.Fprintf(&text, "allow read,write %s topic=%s%s\n", who, strings.Join(values, ","), mark)
	// With "combine deny", a denial of the same priority would beat the line above.
	fmt.Fprintf(&text, "deny read,write %s priority=-1%s\n", who, mark)
	if text.Len() > maxRules {
		return "", errRulesFull
	}
	return text.String(), nil
}

// allows reports whether the rules in force let a device do something at an endpoint.
func (o *operation) allows(d *AddedDevice, at *DeviceEndpoint, action, topicName string) bool {
	answer, err := o.decide(explain.Question{
		Action: action, Topic: topicName, ClientID: d.Name, Username: d.Name,
		Listener: at.listener, TLS: at.TLS, CleanStart: true,
	})
	return err == nil && answer.Allow
}

// checkRights warns if other rules give a device less or more than its own topics.
func (o *operation) checkRights(d *AddedDevice, at *DeviceEndpoint) {
	const advice = " In the console, Simulate under Access shows which rule decides."
	if !o.allows(d, at, "publish", stateTopic(d.Name)) {
		d.warn(fmt.Sprintf("Other rules may keep %s from publishing to %s at port %d.%s",
			d.Name, stateTopic(d.Name), at.Port, advice))
	}
	foreign := stateTopic("not-" + d.Name)
	for _, filter := range d.Topics {
		if topic.Match(filter, foreign) {
			return
		}
	}
	if o.allows(d, at, "publish", foreign) || o.allows(d, at, "subscribe", foreign) {
		d.warn("An earlier line of the console's rules lets " + d.Name + " use other topics, too." +
			advice)
	}
}

// checkAnonymous warns if a client needs no login to use the topics of a device.
func (o *operation) checkAnonymous(d *AddedDevice, at *DeviceEndpoint) {
	allows := func(action, topicName string) bool {
		answer, err := o.decide(explain.Question{
			Action: action, Topic: topicName, ClientID: "not-" + d.Name, Anonymous: true,
			Listener: at.listener, TLS: at.TLS, CleanStart: true,
		})
		return err == nil && answer.Allow
	}
	own := stateTopic(d.Name)
	if allows("connect", "") && (allows("publish", own) || allows("receive", own)) {
		d.warn("Clients without a login can still use the topics of " + d.Name + ". The guide " +
			"\"Closing an open broker\" shows how to end that.")
	}
}

// stateTopic returns the topic to which the snippets publish.
func stateTopic(name string) string { return name + "/state" }
