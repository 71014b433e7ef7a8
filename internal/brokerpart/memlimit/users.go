package memlimit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
)

// These are about the bytes of one of each, without any payload.
const (
	connectionCost   = 1500
	sessionCost      = 300
	subscriptionCost = 200
	retainedCost     = 300
)

const (
	megabyte   = 1_000_000
	namedUsers = 3
)

// UsersOf estimates what the broker itself holds.
func UsersOf(s broker.Stats) []part.MemoryUser {
	return []part.MemoryUser{
		{Name: "retained messages", Bytes: s.RetainedBytes + s.Retained*retainedCost},
		{Name: "packets that wait for slow clients", Bytes: s.BytesWaiting},
		{Name: "connections", Bytes: s.Connections * connectionCost},
		{Name: "sessions", Bytes: s.Sessions * sessionCost},
		{Name: "subscriptions", Bytes: s.Subscriptions * subscriptionCost},
	}
}

// WithUsers adds the largest users of memory to an error of [Watch.Short].
func WithUsers(short error, all []part.MemoryUser) error {
	largestFirst := func(a, b part.MemoryUser) int { return cmp.Compare(b.Bytes, a.Bytes) }
	var texts []string
	for _, u := range slices.SortedStableFunc(slices.Values(all), largestFirst) {
		if u.Bytes >= megabyte && len(texts) < namedUsers {
			texts = append(texts, fmt.Sprintf("%s (about %d MB)", u.Name, u.Bytes/megabyte))
		}
	}
	if len(texts) == 0 {
		return short
	}
	return fmt.Errorf("%w; the largest known users are: %s", short, strings.Join(texts, ", "))
}
