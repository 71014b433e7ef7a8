package api

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
)

// missingClients returns a finding for each group of clients that have left together.
//
// TODO: Judge the clients of all nodes together. Today each node has a warning with its own share,
// and a notification has the count of one of them.
func (o *Operations) missingClients(ctx context.Context) (all []Finding, _ error) {
	clients, connections := o.EventLog.Roster, int(o.Broker.Stats().Connections)
	outages := clients.Outages(connections, func(roster.Key) bool { return false })
	hasPeers := len(o.Nodes.Peers()) > 0
	if len(outages) > 0 && hasPeers { // Only then are the other nodes asked.
		elsewhere := o.list.listedElsewhere(ctx)
		outages = clients.Outages(connections, func(k roster.Key) bool { return elsewhere.keys[k] })
	}
	for i := range outages {
		f := findingOfOutage(&outages[i])
		if hasPeers {
			f.Text += ". This counts only the clients of one node"
		}
		all = append(all, f)
	}
	return worst(all), nil
}

func findingOfOutage(outage *roster.Outage) Finding {
	clients := outage.Clients
	cause, _ := mostFrequent(clients, func(c *roster.Client) string { return c.Cause })
	text := fmt.Sprintf("%d clients left at about the same time, and have not returned; most "+
		"frequent cause: %s", len(clients), reason.Plain(reason.Disconnected, cause))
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
	add := func(format string, valueOf func(*roster.Client) string) bool {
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
	if !add("the address %s", (*roster.Client).Host) && !add("the network %s", networkOf(24, 64)) {
		add("the network %s", networkOf(16, 48))
	}
	// A tenant's notifications have this text, and tenants do not learn the names of listeners.
	if outage.Tenant == "" {
		add("the listener %s", func(c *roster.Client) string { return c.Listener })
	}
	add("the user %q", func(c *roster.Client) string { return c.User })
	return shared
}

// mostFrequent returns the value that most clients have, and how many these are.
func mostFrequent(
	clients []roster.Client, valueOf func(*roster.Client) string,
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
func networkOf(bits4, bits6 int) func(*roster.Client) string {
	return func(c *roster.Client) string {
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
