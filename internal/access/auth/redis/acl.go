package redis

import (
	"context"
	"encoding/json"
	"errors"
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
func (b *Backend) HasACL() bool {
	return b.aclKey != nil || b.goAuth && (b.answers("acl") || b.answers("superuser"))
}

// FetchACL implements auth.Source.
func (b *Backend) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error {
	if b.goAuth {
		return b.fetchSets(ctx, c.Username, f)
	}
	key := b.aclKey.Fill(auth.ValuesOf(c, nil))
	actions, err := redigo.StringMap(b.ask(ctx, "HGETALL", key))
	if err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(actions)) {
		rules, err := rulesOf(topic, actions[topic])
		if err != nil {
			return fmt.Errorf("%.100q, field %.100q: expected an action, or JSON with action, qos "+
				"and retain: %w", key, topic, err)
		}
		f.Rules = append(f.Rules, rules...)
	}
	return nil
}

// rulesOf reads a field in the form of EMQX.
func rulesOf(topic, text string) ([]acl.GrantRule, error) {
	fields := map[string]any{}
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		fields["action"] = text
	} else if err := json.Unmarshal([]byte(text), &fields); err != nil {
		return nil, err
	}
	// A hash has no order, so none of its rules can be an exception to another one.
	if permission := fields["permission"]; permission != nil && permission != "allow" {
		return nil, errors.New("a rule in Redis can only allow")
	}
	fields["permission"], fields["topic"] = "allow", topic
	return acl.ReadRule("auth_redis_acl_key", fields)
}

// sets has the suffixes of go-auth's keys.
var sets = map[int][]string{
	acl.AccessRead: {":racls", ":rwacls"}, acl.AccessWrite: {":wacls", ":rwacls"},
	acl.AccessSubscribe: {":sacls"},
}

func (b *Backend) fetchSets(ctx context.Context, user string, f *acl.Fetched) error {
	if b.answers("superuser") {
		su, err := b.get(ctx, user+":su")
		f.Superuser = su == "true"
		if err != nil || f.Superuser {
			return err
		}
	}
	switch {
	case !b.answers("acl"):
		return nil
	case !b.compat:
		return b.addSets(ctx, f, acl.Patterns, user, "common")
	}
	// go-auth fills in %u and %c only in the common sets.
	if err := b.addSets(ctx, f, acl.GoAuthTopics, user); err != nil {
		return err
	}
	return b.addSets(ctx, f, acl.GoAuthPatterns, "common")
}

// addSets adds the topics of the sets whose keys begin with one of the owners.
func (b *Backend) addSets(
	ctx context.Context, f *acl.Fetched, form acl.TopicForm, owners ...string,
) (err error) {
	topics := make(map[int][]string)
	for access, suffixes := range sets {
		var keys []any
		for _, suffix := range suffixes {
			for _, owner := range owners {
				keys = append(keys, owner+suffix)
			}
		}
		if topics[access], err = redigo.Strings(b.ask(ctx, "SUNION", keys...)); err != nil {
			return err
		}
	}
	f.AddAccess("auth_redis_layout", form, topics)
	return nil
}

// get returns "" for a key that is missing or no string. GET would fail for the latter.
func (b *Backend) get(ctx context.Context, key string) (string, error) {
	values, err := redigo.Strings(b.ask(ctx, "MGET", key))
	return strings.Join(values, ""), err
}
