package operator

import (
	"cmp"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
)

// column is a column of a list of clients.
type column struct {
	name  string
	order string // what the API calls the order by this column; empty: there is none
	value func(c *api.Client) cell
}

func stateOf(c *api.Client) cell {
	if c.OneTime {
		return text("one_time")
	}
	return text(c.State)
}

// connected is the state of a client that is not away.
const connected = "connected"

// columns are all columns that lists of clients may have.
var columns = []column{
	{"CLIENT", "id", func(c *api.Client) cell { return text(nameOf(c)) }},
	{"STATE", "", stateOf},
	{"FOR", "since", func(c *api.Client) cell { return age(c.Since) }},
	{"AWAY", "since", func(c *api.Client) cell { return age(c.Since) }},
	{"ENDS IN", "", func(c *api.Client) cell { return endOf(c.Expires) }},
	{machineName, "", func(c *api.Client) cell { return text(c.Node) }},
	{"USER", "user", func(c *api.Client) cell { return text(c.User) }},
	{"ADDRESS", "address", func(c *api.Client) cell {
		return text(cmp.Or(c.Address, c.LastAddress))
	}},
	{issuerName, "", func(c *api.Client) cell { return text(c.CertificateIssuer) }},
	{expiryName, "", func(c *api.Client) cell { return text(certificateExpiry(c)) }},
	{"IN/S", "rate_in", func(c *api.Client) cell { return number(rate(c.Traffic.ReceivedRate)) }},
	{"OUT/S", "rate_out", func(c *api.Client) cell { return number(rate(c.Traffic.SentRate)) }},
	{"RECEIVED", "received", func(c *api.Client) cell {
		return number(count(c.Traffic.Received))
	}},
	{"SENT", "sent", func(c *api.Client) cell { return number(count(c.Traffic.Sent)) }},
	{"QUEUED", "queued", func(c *api.Client) cell { return number(count(c.Queued)) }},
	{"SIZE", "", func(c *api.Client) cell { return number(size(c.QueuedBytes)) }},
	{"IN FLIGHT", "in_flight", func(c *api.Client) cell { return number(count(c.InFlight)) }},
	{"SUBSCRIPTIONS", "subscriptions", func(c *api.Client) cell {
		return number(count(c.Subscriptions))
	}},
	{"DROPPED", "dropped", func(c *api.Client) cell { return loss(c.Traffic.Dropped) }},
	{whyItLeft, "cause", func(c *api.Client) cell {
		if c.State == connected {
			return cell{}
		}
		return text(c.Reason)
	}},
}

const whyItLeft = "WHY IT LEFT"

// machineName is the column with the machine of a cluster. Without a cluster no list has it.
const machineName = "MACHINE"

func hasMachine(all []api.Client) bool {
	return slices.ContainsFunc(all, func(c api.Client) bool { return c.Node != "" })
}

// These are the columns about certificates. A list has them only if one of its clients has one.
const (
	issuerName = "ISSUER"
	expiryName = "VALID UNTIL"
)

func hasCertificate(c api.Client) bool { return !c.CertificateExpires.IsZero() }

// certificateExpiry returns the day on which a client's certificate expires, or "".
func certificateExpiry(c *api.Client) string {
	if !hasCertificate(*c) {
		return ""
	}
	return c.CertificateExpires.Format(time.DateOnly)
}

// pick returns the columns with these names.
func pick(names ...string) []column {
	all := make([]column, len(names))
	for i, name := range names {
		all[i] = columns[slices.IndexFunc(columns, func(c column) bool { return c.name == name })]
	}
	return all
}

// withOrder returns the columns, and that by which the list is sorted as the last but one.
func withOrder(shown []column, order string) []column {
	sorts := func(c column) bool { return c.order == order }
	if i := slices.IndexFunc(columns, sorts); i >= 0 && !slices.ContainsFunc(shown, sorts) {
		return slices.Insert(slices.Clone(shown), len(shown)-1, columns[i])
	}
	return shown
}

// tableOf returns a table of clients.
func tableOf(shown []column, clients []api.Client) *table {
	t := &table{}
	for _, c := range shown {
		t.names = append(t.names, c.name)
	}
	for i := range clients {
		row := make([]cell, len(shown))
		for k, c := range shown {
			row[k] = c.value(&clients[i])
		}
		t.add(row...)
	}
	return t
}

// nameOf returns the client id, with the mount point if there is one.
func nameOf(c *api.Client) string {
	if c.MountPoint == "" {
		return c.ID
	}
	return c.ID + " (" + c.MountPoint + ")"
}

// endOf returns a cell that says how long something lasts. The zero time stands for ever.
func endOf(t time.Time) cell {
	if t.IsZero() {
		return cell{"never", faint, true}
	}
	return cell{text: long(time.Until(t)), right: true}
}
