package awsiot

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// copyShadows copies the classic and the named shadows of a thing.
func (m *migration) copyShadows(ctx context.Context, thing string, _ object) error {
	names, err := m.source.all(ctx, listShadows, listShadows.request(thing))
	if err != nil {
		return err
	}
	own, err := m.target.all(ctx, listShadows, listShadows.request(thing))
	if err != nil {
		return err
	}
	maps.Copy(names, own)
	names[""] = nil
	var result parts
	for _, name := range slices.Sorted(maps.Keys(names)) {
		s := &shadowCopy{thing: thing, name: name, label: thing}
		if name != "" {
			s.label += "/" + name
		}
		result.add(m.leaveIfRefused(kindShadows, s.label, m.copyShadow(ctx, s)))
	}
	return result.err
}

// mostShadowTries is how often a shadow is read if it keeps changing in Unio meanwhile.
const mostShadowTries = 10

// errOutdated says that Unio wants a shadow to be read again, before it deletes or revives it.
var errOutdated = errors.New("the shadow has changed in Unio since it was read")

// shadowCopy is one shadow, which may exist on neither side.
type shadowCopy struct {
	thing, name string
	label       string // It names the shadow in the report.
	seen        string // It is the mark that Unio has given the shadow before the source was read.
}

// copyShadow copies one shadow.
func (m *migration) copyShadow(ctx context.Context, s *shadowCopy) error {
	for range mostShadowTries {
		if err := m.tryShadow(ctx, s); !errors.Is(err, errOutdated) {
			return err
		}
	}
	return uncopyable("it keeps changing in Unio; run the command again")
}

// sendShadow imports what the source has said about a shadow, and returns the result.
func (m *migration) sendShadow(ctx context.Context, s *shadowCopy, body object) (string, error) {
	maps.Copy(body, object{"name": s.name, "seen": s.seen, "dryRun": m.DryRun})
	response, err := m.target.get(ctx, importShadow.request(s.thing).withJSON(body))
	if err != nil {
		return "", err
	}
	if response.text("result") == "outdated" {
		s.seen = response.text("mark")
		return "", errOutdated
	}
	return response.text("result"), nil
}

// tryShadow reads a shadow in the source once, and imports it.
func (m *migration) tryShadow(ctx context.Context, s *shadowCopy) error {
	get := getShadow.request(s.thing).with("name", s.name)
	// The document stays text, so that its numbers keep all their digits.
	document, err := m.source.call(ctx, get)
	if isMissing(err) {
		own, err := m.target.find(ctx, get)
		if own == nil {
			return err
		}
		return m.handleExtra(kindShadows, s.label, func() error {
			_, err := m.sendShadow(ctx, s, object{"absent": true})
			return err
		})
	}
	if err != nil {
		return err
	}
	if !json.Valid(document) {
		return fmt.Errorf("%s answers %s with %.60q: expected JSON", AWS, get.name, document)
	}
	result, err := m.sendShadow(ctx, s,
		object{"document": json.RawMessage(document), "replace": m.Replace})
	if err != nil {
		return err
	}
	switch result {
	case "created":
		m.report.count(kindShadows, created)
	case "unchanged":
		m.report.count(kindShadows, unchanged)
	case "merged":
		m.report.count(kindShadows, changed)
		m.report.say("Merged (%s): %s has a value that both sides have changed",
			kindShadows, s.label)
	default:
		m.report.count(kindShadows, changed)
	}
	return nil
}

func (m *migration) copyRetained(ctx context.Context, topic string, _ object) error {
	message, err := m.source.get(ctx, getRetained.request(topic))
	if err != nil {
		return err
	}
	own, err := m.target.find(ctx, getRetained.request(topic))
	if err != nil {
		return forTopic(err)
	}
	o := changed
	switch {
	case own == nil:
		o = created
	case isSameMessage(own, message):
		return m.apply(ctx, kindRetained, unchanged)
	case own.number("lastModifiedTime") > message.number("lastModifiedTime") && !m.Replace:
		return uncopyable("Unio has a newer message; --replace overwrites it")
	}
	r := retain(topic).with("qos", strconv.Itoa(int(message.number("qos")))).
		withHeader("X-Amz-Mqtt5-User-Properties", message.text("userProperties"))
	r.body, err = base64.StdEncoding.DecodeString(message.text("payload"))
	if err != nil {
		return uncopyable("its payload is not in base64")
	}
	return forTopic(m.apply(ctx, kindRetained, o, r))
}

// isSameMessage compares two retained messages.
func isSameMessage(a, b object) bool {
	return a.hasSame(b, "payload", "qos") &&
		slices.EqualFunc(userProperties(a), userProperties(b), maps.Equal)
}

// userProperties returns the user properties of a retained message.
func userProperties(message object) (all []map[string]string) {
	// Unio refuses a list that cannot be decoded when the message is published.
	text, _ := base64.StdEncoding.DecodeString(message.text("userProperties"))
	_ = json.Unmarshal(text, &all)
	return all
}

// retain returns the request that retains a message. Without a body, it deletes one.
func retain(topic string) request { return publish.request(topic).with("retain", "true") }

func (m *migration) removeRetained(ctx context.Context, topic string) error {
	return forTopic(m.write(ctx, retain(topic).with("qos", "1")))
}

// forTopic converts an error of Unio, whose access rules may deny one topic and allow others. Such
// a denial must not end the run.
func forTopic(err error) error {
	if refused, ok := errors.AsType[*refusal](err); ok && refused.status == http.StatusForbidden {
		return uncopyable(refused.Error())
	}
	return err
}
