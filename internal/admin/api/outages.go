package api

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
)

// missingClients returns a finding for each group of clients that have left together.
func (o *Operations) missingClients(ctx context.Context) (all []Finding, _ error) {
	clients, connections := o.EventLog.Roster, int(o.Broker.Stats().Connections)
	outages := clients.Outages(connections, nil)
	if len(outages) > 0 && len(o.Nodes.Peers()) > 0 { // Only then are the other nodes asked.
		elsewhere := o.list.listedElsewhere(ctx)
		outages = clients.Outages(connections, func(k roster.Key) bool { return elsewhere.keys[k] })
	}
	for i := range outages {
		all = append(all, findingOfOutage(&outages[i]))
	}
	return worst(all), nil
}

func findingOfOutage(outage *roster.Outage) Finding {
	clients := outage.Clients
	slices.SortFunc(clients, func(a, b roster.Client) int { return a.Time.Compare(b.Time) })
	f := Finding{
		Kind: "missing", Tenant: outage.Tenant, Cause: outage.Cause, Subject: "outage",
		Count: len(clients), Unit: UnitClients, Since: clients[0].Time,
		Address: commonNetwork(clients), Important: true, NeedsLog: true,
	}
	f.Text = fmt.Sprintf("%d clients left at about the same time, and have not returned; most "+
		"frequent cause: %s", len(clients), usualReason(clients))
	var shared []string
	if f.Address != "" {
		shared = append(shared, "the network "+f.Address)
	}
	// A tenant's notifications have this text, and tenants do not learn the names of listeners.
	listener := common(clients, func(c *roster.Client) string { return c.Listener })
	if listener != "" && outage.Tenant == "" {
		shared = append(shared, "the listener "+listener)
	}
	f.User = clip.End(common(clients, func(c *roster.Client) string { return c.User }), clip.Name)
	if f.User != "" {
		shared = append(shared, fmt.Sprintf("the user %q", f.User))
	}
	if len(shared) > 0 {
		f.Text += ". They share " + strings.Join(shared, ", ")
	}
	return f
}

// usualReason describes the cause that most of some clients have.
func usualReason(clients []roster.Client) string {
	counts, usual := map[string]int{}, ""
	for i := range clients {
		cause := clients[i].Cause
		counts[cause]++
		if counts[cause] > counts[usual] {
			usual = cause
		}
	}
	return reason.Plain(reason.Disconnected, usual)
}

// common returns the value that all clients have, or "".
func common(clients []roster.Client, valueOf func(*roster.Client) string) string {
	value := valueOf(&clients[0])
	for i := range clients {
		if valueOf(&clients[i]) != value {
			return ""
		}
	}
	return value
}

// commonNetwork returns the smallest usual network that has the addresses of all clients, or "".
func commonNetwork(clients []roster.Client) string {
	for _, size := range []struct{ version4, version6 int }{{32, 128}, {24, 64}, {16, 48}} {
		network := common(clients, func(c *roster.Client) string {
			address, err := netip.ParseAddr(c.Host())
			if err != nil {
				return ""
			}
			bits := size.version6
			if address.Is4() {
				bits = size.version4
			}
			return netip.PrefixFrom(address, bits).Masked().String()
		})
		if network != "" {
			return network
		}
	}
	return ""
}
