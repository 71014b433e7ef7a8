package redis

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

var _ auth.Source = (*Backend)(nil)

// HasACL implements auth.Source.
func (b *Backend) HasACL() bool { return b.goAuth || b.aclKey != nil }

// FetchACL implements auth.Source.
func (b *Backend) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error {
	if b.goAuth {
		return b.fetchSets(ctx, c.Username, f)
	}
	key := b.aclKey.Expand(func(letter byte) string { return auth.ValueOf(letter, c, nil) })
	actions, err := redigo.StringMap(b.ask(ctx, "HGETALL", key))
	if err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(actions)) {
		r, err := ruleOf(topic, actions[topic])
		if err != nil {
			return fmt.Errorf("%.100q, field %.100q: expected an action, or JSON with action, qos "+
				"and retain: %w", key, topic, err)
		}
		f.Rules = append(f.Rules, r)
	}
	return nil
}

// ruleOf reads a field in the form of EMQX.
func ruleOf(topic, text string) (acl.GrantRule, error) {
	r := acl.GrantRule{From: "auth_redis_acl_key", Permission: "allow", Action: text, Topic: topic}
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		return r, nil
	}
	var v struct {
		Action string
		QoS    json.RawMessage // a number or a list
		Retain *bool
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(&v)
	if r.Action, r.Retain = v.Action, v.Retain; err == nil && v.QoS != nil &&
		json.Unmarshal(v.QoS, &r.QoS) != nil {
		r.QoS = make([]int, 1)
		err = json.Unmarshal(v.QoS, &r.QoS[0])
	}
	return r, err
}

// sets has the suffixes of go-auth's keys.
var sets = map[int][]string{
	acl.AccessRead: {":racls", ":rwacls"}, acl.AccessWrite: {":wacls", ":rwacls"},
	acl.AccessSubscribe: {":sacls"},
}

func (b *Backend) fetchSets(ctx context.Context, user string, f *acl.Fetched) error {
	su, err := b.get(ctx, user+":su")
	if f.Superuser = su == "true"; err != nil || f.Superuser {
		return err
	}
	topics := make(map[int][]string)
	for access, suffixes := range sets {
		var keys []any
		for _, suffix := range suffixes {
			keys = append(keys, user+suffix, "common"+suffix)
		}
		if topics[access], err = redigo.Strings(b.ask(ctx, "SUNION", keys...)); err != nil {
			return err
		}
	}
	f.AddAccess("auth_redis_layout", topics)
	return nil
}

// get returns "" for a key that is missing or no string. GET would fail for the latter.
func (b *Backend) get(ctx context.Context, key string) (string, error) {
	values, err := redigo.Strings(b.ask(ctx, "MGET", key))
	return strings.Join(values, ""), err
}
