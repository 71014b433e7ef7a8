package api

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
)

// An attendanceQuery asks a node which clients of some tenants it has, and which it misses.
type attendanceQuery struct {
	Tenants []string `json:"tenants"`
	// Compares makes the node first ask the others which of its clients have moved to them.
	Compares bool `json:"compares,omitempty"`
}

func (l *clients) attendancesHere(
	ctx context.Context, q attendanceQuery,
) (roster.Attendances, error) {
	var elsewhere overlap
	if q.Compares {
		elsewhere = l.listedElsewhere(ctx)
	}
	connections := int(l.Broker.Stats().Connections)
	all := l.EventLog.Roster.Attendances(q.Tenants, connections, elsewhere.keys)
	for _, a := range all {
		a.Missing = slices.DeleteFunc(a.Missing, l.isOfRemovedUser)
	}
	return all, nil
}

// isOfRemovedUser reports whether the listener of a client would refuse its user with any password.
func (l *clients) isOfRemovedUser(c roster.MissingClient) bool {
	asksForPassword := func(at config.Listener) bool {
		return at.Name() == c.Listener && !at.IdentityAsUsername && !at.SubjectAsUsername
	}
	if c.User == "" || !slices.ContainsFunc(l.Config().Listeners, asksForPassword) {
		return false
	}
	d, _ := l.Access.Authenticator.Foresee(
		&broker.Client{Username: c.User, HasUsername: true, Listener: c.Listener})
	return d != nil && !d.Allowed
}

// missingClients returns a finding for each group of clients that have left together.
func (l *clients) missingClients(ctx context.Context) ([]Finding, error) {
	q := attendanceQuery{Tenants: l.EventLog.Roster.TenantsWithMissing()}
	all := l.outagesToReport(ctx, q)
	if len(all) > 0 && len(l.Nodes.Peers()) > 0 { // Only then is the comparison worth its cost.
		q.Compares = true
		// A node learns from the others' comparisons which of its new ids are not new. So all of
		// these must have ended before it counts.
		l.askForAttendances(ctx, q)
		all = l.outagesToReport(ctx, q)
	}
	return worst(all), nil
}

// outagesToReport judges the clients of all nodes together. Each node that misses a client does
// that, so that it can take over an outage. Only the first one with a client in it reports it.
func (l *clients) outagesToReport(ctx context.Context, q attendanceQuery) (all []Finding) {
	answers := l.askForAttendances(ctx, q)
	var nodes []roster.Attendances
	for _, answer := range answers.All {
		nodes = append(nodes, answer.Value)
	}
	for _, outage := range l.EventLog.Roster.Outages(nodes) {
		if answers.All[outage.FirstNode].Node != l.Nodes.Here() {
			continue
		}
		f := findingOfOutage(&outage)
		if len(answers.Missing) > 0 {
			f.Text += ". This lacks the clients of nodes that have not answered"
		}
		all = append(all, f)
	}
	return all
}

// askForAttendances returns the answers that come in time. Without tenants it asks no node.
func (l *clients) askForAttendances(
	ctx context.Context, q attendanceQuery,
) (answers fanout.Answers[roster.Attendances]) {
	if len(q.Tenants) == 0 {
		return answers
	}
	timeout := nestedTimeout
	if q.Compares {
		timeout += nestedTimeout // The nodes wait for others in turn.
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// After a timeout, found still has the answers of the nodes that were in time.
	if found, _ := l.gone.attendances.Send(ctx, q, ""); found != nil {
		return *found
	}
	return answers
}

func findingOfOutage(outage *roster.Outage) Finding {
	clients := outage.Clients
	cause, _ := mostFrequent(clients, func(c *roster.MissingClient) string { return c.Cause })
	text := fmt.Sprintf("%d clients left at about the same time, and have not returned; most "+
		"frequent cause: %s", len(clients), reason.Plain(reason.Disconnected, cause))
	if outage.Cause == reason.Shutdown.Cause {
		text = fmt.Sprintf("%d clients were connected when the broker stopped, and have not "+
			"returned: check what has changed in its configuration", len(clients))
	}
	if shared := sharedBy(outage); len(shared) > 0 {
		text += ". What they share: " + strings.Join(shared, ", ")
	}
	return Finding{
		Kind: "missing", Tenant: outage.Tenant, Cause: outage.Cause, Text: text,
		Subject: fmt.Sprint("outage ", outage.Number), Count: len(clients), Unit: UnitClients,
		Since: outage.Began.UTC(), Important: true, NeedsLog: true,
	}
}

// sharedBy describes what at least four fifths of the clients of an outage have in common.
func sharedBy(outage *roster.Outage) (shared []string) {
	all := len(outage.Clients)
	add := func(format string, valueOf func(*roster.MissingClient) string) bool {
		value, n := mostFrequent(outage.Clients, valueOf)
		if value == "" || 5*n < 4*all {
			return false
		}
		text := fmt.Sprintf(format, clip.End(value, clip.Name))
		if n < all {
			text += fmt.Sprintf(" (%d of them)", n)
		}
		shared = append(shared, text)
		return true
	}
	hostOf := (*roster.MissingClient).Host
	if !add("the address %s", hostOf) && !add("the network %s", networkOf(24, 64)) {
		add("the network %s", networkOf(16, 48))
	}
	// A tenant's notifications have this text, and tenants do not learn the names of listeners.
	if outage.Tenant == "" {
		add("the listener %s", func(c *roster.MissingClient) string { return c.Listener })
	}
	add("the user %q", func(c *roster.MissingClient) string { return c.User })
	return shared
}

// mostFrequent returns the value that most clients have, and how many these are.
func mostFrequent(
	clients []roster.MissingClient, valueOf func(*roster.MissingClient) string,
) (value string, n int) {
	counts := map[string]int{}
	for i := range clients {
		v := valueOf(&clients[i])
		counts[v]++
		if counts[v] > n || counts[v] == n && v < value {
			value, n = v, counts[v]
		}
	}
	return value, n
}

// networkOf returns a function that finds the network of a client, with so many bits for each
// version of IP. It is "" for a Unix socket.
func networkOf(bits4, bits6 int) func(*roster.MissingClient) string {
	return func(c *roster.MissingClient) string {
		address, err := netip.ParseAddr(c.Host())
		if err != nil {
			return ""
		}
		bits := bits6
		if address.Is4() {
			bits = bits4
		}
		return netip.PrefixFrom(address, bits).Masked().String()
	}
}
