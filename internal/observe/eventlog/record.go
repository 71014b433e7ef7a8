package eventlog

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

const version format.Version = 1

// stopped is the Event of the record that ends the journal after a shutdown.
const stopped reason.Event = "stopped"

// A record is a timeline.Event as it is stored. ID, First and Count are set only if the event has
// happened several times.
type record struct {
	Seq   uint64       `json:"seq,omitempty"`
	Time  time.Time    `json:"time"`
	Event reason.Event `json:"event"`

	ID    uint64    `json:"id,omitempty"`
	First time.Time `json:"first,omitzero"`
	Count uint32    `json:"count,omitempty"`

	Client   string `json:"client,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Listener string `json:"listener,omitempty"`
	Topic    string `json:"topic,omitempty"`
	Several  bool   `json:"several,omitempty"`

	Cause        string          `json:"cause,omitempty"`
	By           string          `json:"by,omitempty"`
	Reason       string          `json:"reason,omitempty"`
	Option       string          `json:"option,omitempty"`
	Limit        string          `json:"limit,omitempty"`
	Code         mqtt.ReasonCode `json:"code,omitempty"`
	TenantReason string          `json:"tenant_reason,omitempty"`
	TenantExists bool            `json:"tenant_exists,omitempty"`

	// Roster is set if the event was the last one of its client, and so is its entry in the roster.
	// When that entry changes without an event, the record is appended again.
	Roster *listing `json:"roster,omitempty"`
}

// A listing is what a roster.Entry has beyond a record.
type listing struct {
	MountPoint string `json:"mount_point,omitempty"`
	KeepAlive  uint16 `json:"keep_alive,omitempty"`
	Returning  bool   `json:"returning,omitempty"`
	OneTime    bool   `json:"one_time,omitempty"`
	Forgotten  bool   `json:"forgotten,omitempty"`
	Patience   uint16 `json:"patience,omitempty"`
}

func recordOfEntry(e *roster.Entry) record {
	r := recordOf(&e.Event)
	r.Roster = &listing{e.MountPoint, e.KeepAlive, e.Returning, e.OneTime, e.Forgotten, e.Patience}
	return r
}

// entriesOf returns the entries of the roster among the records.
func entriesOf(records []record) (entries []roster.Entry) {
	for i := range records {
		l := records[i].Roster
		if l == nil {
			continue
		}
		entries = append(entries, roster.Entry{
			Event: records[i].event(), MountPoint: l.MountPoint,
			Returning: l.Returning, OneTime: l.OneTime, Forgotten: l.Forgotten,
			Patience: l.Patience,
		})
	}
	return entries
}

func recordOf(e *timeline.Event) record {
	r := record{
		Seq: e.Seq, Time: e.Time.UTC(), Event: e.Event, Client: e.Client, Tenant: e.Tenant,
		User: e.User, Address: e.Address, Listener: e.Listener, Topic: e.Topic, Several: e.Several,
		Cause: e.Cause, By: e.By, Reason: e.Reason, Option: e.Option, Limit: e.Limit, Code: e.Code,
		TenantReason: e.ForTenant.Text, TenantExists: e.ForTenant.Exists,
	}
	if e.Count > 1 {
		r.ID, r.First, r.Count = e.ID, e.First.UTC(), e.Count
	}
	return r
}

func (r *record) event() timeline.Event {
	e := timeline.Event{
		Seq: r.Seq, ID: r.Seq, Time: r.Time, First: r.Time, Count: 1, Event: r.Event,
		Client: r.Client, Tenant: r.Tenant, User: r.User, Address: r.Address, Listener: r.Listener,
		Topic: r.Topic, Several: r.Several, Cause: r.Cause, By: r.By, Reason: r.Reason,
		Option: r.Option, Limit: r.Limit, Code: r.Code,
		ForTenant: reason.ForTenant{Text: r.TenantReason, Exists: r.TenantExists},
	}
	if r.Count > 1 {
		e.ID, e.First, e.Count = r.ID, r.First, r.Count
	}
	if r.Roster != nil {
		e.KeepAlive = r.Roster.KeepAlive
	}
	return e
}

// inOrder returns the records that are events of clients, in the order in which those happened.
func inOrder(records []record) []record {
	records = slices.DeleteFunc(records,
		func(r record) bool { return r.Event == stopped || r.Event == roster.Displaced })
	sortBySeq(records)
	return records
}

func sortBySeq(records []record) {
	slices.SortStableFunc(records, func(a, b record) int { return cmp.Compare(a.Seq, b.Seq) })
}

// eventsOf returns the events of the result of inOrder. It leaves out the ends of connections that
// only the roster has assumed, which have the Seq of their connect.
func eventsOf(records []record) []timeline.Event {
	events := make([]timeline.Event, 0, len(records))
	for i := range records {
		r := &records[i]
		if i == 0 || r.Seq != records[i-1].Seq || r.Client != records[i-1].Client {
			events = append(events, r.event())
		}
	}
	return events
}

// label implements journal.Options.Label.
func (r *record) label() journal.Label {
	if r.Event == stopped {
		// Only the last stop matters. It has an owner of its own, so no flood displaces it.
		const name = "(stopped)"
		return journal.Label{
			Time: r.Time, Key: name, Subject: name, Ongoing: true, Owners: [3]string{name},
		}
	}
	e := r.event()
	host, _, _ := net.SplitHostPort(r.Address)
	label := journal.Label{
		Time: r.Time, Seq: r.Seq, Key: fmt.Sprint(e.ID, " ", e.First.UnixNano()),
		Owners: [3]string{e.Owner(), host + " " + r.User, r.Client},
	}
	if r.Event == reason.Refused {
		// Strangers choose their user names and may have many addresses.
		label.Owners = [3]string{"(refused)", e.Owner(), host}
	}
	if r.Event == reason.Connected || r.Event == reason.Disconnected {
		label.Subject, label.Ongoing = r.connection(), r.Event == reason.Connected
	}
	if r.Roster != nil {
		label.Row, label.DeletesRow = r.row(), r.Roster.Forgotten
	}
	if r.Event == roster.Displaced {
		label.Key = label.Row // It has no number.
	}
	return label
}

// row names the client of an entry of the roster.
func (r *record) row() string { return r.Roster.MountPoint + "\x00" + r.Client }

// source names the tenant of a record or, if it has none, where its client comes from.
func (r *record) source() string {
	host, _, _ := net.SplitHostPort(r.Address)
	switch {
	case r.Event == reason.Refused && r.TenantExists:
		return "refused by " + r.Tenant
	case r.Event == reason.Refused:
		return "refused"
	case r.Tenant != "":
		return "tenant " + r.Tenant
	}
	return "from " + host + " " + r.User
}

// connection names the client of a record. Two clients with the same name are never connected at
// the same time. The listener stands for its mount point.
func (r *record) connection() string { return r.Tenant + "\x00" + r.Listener + "\x00" + r.Client }
