package function

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/topic"
)

var messageFunctions = []Function{
	{Name: "topic", takes: "?i", picks: true, call: topicLevel},
	{Name: "clientid", takes: "", picks: true, call: attribute("clientid")},
	{Name: "username", takes: "", picks: true, call: attribute("username")},
	{Name: "principal", takes: "", picks: true, call: attribute("username")},
	{Name: "peerhost", takes: "", call: attribute("peerhost")},
	{Name: "clientip", takes: "", call: attribute("peerhost")},
	{Name: "sourceip", takes: "", call: attribute("peerhost")},
	{Name: "qos", takes: "", call: attribute("qos")},
	{Name: "flags", takes: "", call: attribute("flags")},
	{Name: "flag", takes: "t", call: flag},
	{Name: "payload", takes: "?t", picks: true, call: payload},
	{Name: "msgid", takes: "", call: attribute("id")},
	{Name: "traceid", takes: "", call: attribute("id")},
	{Name: "get_mqtt_property", takes: "t", call: property},
	{Name: "get_user_properties", takes: "?t", call: userProperties},
	{
		Name:  "contains_topic",
		takes: "at?i",
		call:  hasTopic(func(filter, name string) bool { return filter == name }),
	},
	{Name: "contains_topic_match", takes: "at?i", call: hasTopic(topic.Match[string])},
	{Name: "sql_version", takes: "", call: version},
}

// NeedsMessage reports whether a function of this name has no result without a message, or without
// the schemas and shadows that come with one.
func NeedsMessage(name string) bool {
	name = strings.ToLower(name)
	others := []string{
		"timestamp", "first_received_at", "now_timestamp", "now_rfc3339", "get_thing_shadow",
	}
	return slices.Contains(others, name) || strings.HasPrefix(name, "schema_") ||
		slices.ContainsFunc(messageFunctions, func(f Function) bool { return f.Name == name })
}

func attribute(name string) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, _ []value.Value) (value.Value, string) {
		return e.Message.Attribute(name), ""
	}
}

func topicLevel(e *Env, a []value.Value) (value.Value, string) {
	name := e.Message.Attribute("topic")
	if len(a) == 0 {
		return name, ""
	}
	rest, level := name.Text(), a[0].Int()
	e.Spend(len(rest) / 4)
	for ; level > 1; level-- {
		_, after, found := strings.Cut(rest, "/")
		if !found {
			return value.Value{}, ""
		}
		rest = after
	}
	if level < 1 {
		return wrong("expected a level from 1")
	}
	first, _, _ := strings.Cut(rest, "/")
	return value.OfText(first), ""
}

func flag(e *Env, a []value.Value) (value.Value, string) {
	return e.Message.Attribute("flags").Get(a[0].Text()), ""
}

func payload(e *Env, a []value.Value) (value.Value, string) {
	v := e.Message.Attribute("payload")
	if len(a) == 0 {
		return v, ""
	}
	if why := e.Message.NoFields(); why != "" {
		return wrong(why)
	}
	for _, key := range e.split(a[0].Text(), ".") {
		v, _ = e.object(v)
		v = e.Get(v, key)
	}
	return v, ""
}

func property(e *Env, a []value.Value) (value.Value, string) {
	all := e.Message.Attribute("pub_props")
	switch a[0].Text() {
	case "content_type":
		return all.Get("Content-Type"), ""
	case "response_topic":
		return all.Get("Response-Topic"), ""
	case "correlation_data":
		data := all.Get("Correlation-Data")
		if !data.Defined() {
			return data, ""
		}
		return value.OfText(base64.StdEncoding.EncodeToString([]byte(data.Text()))), ""
	case "format_indicator":
		if all.Get("Payload-Format-Indicator").Int() == 1 {
			return value.OfText("UTF8_DATA"), ""
		}
		return value.OfText("UNSPECIFIED_BYTES"), ""
	default:
		return value.Value{}, ""
	}
}

func userProperties(e *Env, a []value.Value) (value.Value, string) {
	var found []value.Value
	for pair := range e.Message.Attribute("pub_props").Get("User-Property-Pairs").Items() {
		key := pair.Get("key").Text()
		e.Spend(2 + len(key)/256)
		if len(a) == 0 {
			e.Alloc(1, value.BodyBytes+2*value.MemberBytes)
			found = append(found, value.OfObject([]string{key}, []value.Value{pair.Get("value")}))
		} else if key == a[0].Text() {
			found = append(found, pair.Get("value"))
		}
	}
	if found == nil {
		return value.Value{}, ""
	}
	return value.OfArray(found), ""
}

// hasTopic returns a function that looks for a topic filter, and for its QoS if that is given.
func hasTopic(
	fits func(filter, name string) bool,
) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		e.SpendProduct(a[0].Len(), len(a[1].Text()), 16)
		for f := range a[0].Items() {
			if fits(f.Get("topic").Text(), a[1].Text()) &&
				(len(a) == 2 || value.Equal(f.Get("qos"), a[2])) {
				return value.OfBool(true), ""
			}
		}
		return value.OfBool(false), ""
	}
}

func version(*Env, []value.Value) (value.Value, string) { return value.OfText("2016-03-23"), "" }
