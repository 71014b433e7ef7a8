package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// which returns the parameters of the API for one client.
func which(id, mountPoint string) url.Values {
	q := url.Values{"id": {id}}
	if mountPoint != "" {
		q.Set("mount_point", mountPoint)
	}
	return q
}

// detail is what "unio clients ID" shows, as the broker has answered it.
type detail struct {
	id     string
	Client json.RawMessage   `json:"client"` // null: it is not connected, and has no session
	Queue  []json.RawMessage `json:"queue"`  // the first messages
	Events []json.RawMessage `json:"events"` // the last ones, the newest first
}

// shown is how many messages and events are shown.
const shown = "10"

// showClient prints everything about one client.
func (t *target) showClient(
	cmd *cobra.Command, c *client.Client, id, mountPoint string,
) error {
	d := &detail{id: id}
	err := d.ask(cmd.Context(), c, mountPoint)
	if isUnknownClient(err) && mountPoint == "" {
		d, err = askInTenant(cmd.Context(), c, id, err)
	}
	if err != nil {
		return err
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), d)
	}
	out := on(cmd.OutOrStdout())
	if err := d.print(out); err != nil {
		return err
	}
	_, err = out.WriteTo(cmd.OutOrStdout())
	return err
}

// ask asks the broker. Clients without a session may have events: they were refused, for example.
func (d *detail) ask(ctx context.Context, c *client.Client, mountPoint string) error {
	if err := d.askForEvents(ctx, c, mountPoint); err != nil {
		return err
	}
	var queue struct{ Items []json.RawMessage }
	q := which(d.id, mountPoint)
	err := c.Do(ctx, http.MethodGet, "/client", q, nil, &d.Client)
	p, ok := errors.AsType[*client.Problem](err)
	if ok && p.Status == http.StatusNotFound && len(d.Events) > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	q.Set("limit", shown)
	err = c.Do(ctx, http.MethodGet, "/client/queue", q, nil, &queue)
	d.Queue = queue.Items
	return err
}

// askForEvents asks for the timeline of the client. The operators of a tenant may not read that,
// and get only the last refusal or disconnect.
func (d *detail) askForEvents(ctx context.Context, c *client.Client, mountPoint string) error {
	q := url.Values{"client": {d.id}, "limit": {shown}}
	if tenant, _ := broker.SplitTenant(mountPoint); tenant != "" {
		q.Set("tenant", tenant)
	}
	var events struct{ Items []json.RawMessage }
	err := c.Do(ctx, http.MethodGet, "/timeline", q, nil, &events)
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Code == "not_for_tenants" {
		err = c.Do(ctx, http.MethodGet, "/last-seen", q, nil, &events)
	}
	d.Events = events.Items
	return err
}

// print prints the client, and a table for each list that is not empty.
func (d *detail) print(out *sheet) error {
	if err := d.printClient(out); err != nil {
		return err
	}
	events, err := eventTable(d.Events)
	if err != nil {
		return err
	}
	events.writeBelow(out)
	return d.printQueue(out)
}

func (d *detail) printClient(out *sheet) error {
	facts := &table{}
	fact := func(name, format string, values ...any) {
		facts.add(cell{text: "  " + name, style: faint}, cell{text: fmt.Sprintf(format, values...)})
	}
	if d.Client == nil {
		out.paint(printable(d.id), heading)
		fact("state", "not connected, no session")
		err := d.printLastAttempt(fact)
		out.WriteByte('\n')
		facts.write(out)
		return err
	}
	var c api.ClientDetail
	if err := json.Unmarshal(d.Client, &c); err != nil {
		return err
	}
	out.paint(printable(nameOf(&c.Client)), heading)
	out.WriteByte('\n')
	printState(fact, &c)
	printOrigin(fact, &c)
	t := &c.Traffic
	fact("received", "%s, %s, %s/s now%s", messages(t.Received), size(t.ReceivedBytes),
		rate(t.ReceivedRate), unlessZero(", refused: %d", t.Refused))
	fact("sent", "%s, %s, %s/s now%s", messages(t.Sent), size(t.SentBytes), rate(t.SentRate),
		unlessZero(", dropped since the broker started: %d", t.Dropped))
	fact("queue", "%s, %s%s%s", messages(c.Queued), size(c.QueuedBytes),
		unlessZero(", in flight: %d", c.InFlight),
		unlessZero(", waiting for the socket: %d B", c.Buffered))
	facts.write(out)
	printSubscriptions(out, &c)
	return nil
}

// printLastAttempt says when and why a client without a session left, or was refused.
func (d *detail) printLastAttempt(fact func(name, format string, values ...any)) error {
	for _, text := range d.Events {
		var e timeline.Event
		if err := json.Unmarshal(text, &e); err != nil {
			return err
		}
		if e.Event != reason.Disconnected && e.Event != reason.Refused {
			continue
		}
		fact("last seen", "%s ago, at %s", long(time.Since(e.Time)),
			e.Time.Local().Format(time.DateTime))
		if e.Event == reason.Refused {
			fact("why it was refused", "%s (%s)", printable(e.Reason), e.Cause)
		} else {
			fact("why it left", "%s (%s, by the %s)", printable(e.Reason), e.Cause, e.By)
		}
		if e.User != "" {
			fact("user", "%s", printable(e.User))
		}
		if e.Address != "" {
			fact("address", "%s", printable(e.Address))
		}
		break
	}
	return nil
}

func unlessZero[N int | uint32](format string, n N) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(format, n)
}

// printState says whether the client is connected, and if not, why.
func printState(fact func(name, format string, values ...any), c *api.ClientDetail) {
	state := c.State
	if !c.Since.IsZero() {
		state += fmt.Sprintf(" for %s, since %s", long(time.Since(c.Since)),
			c.Since.Local().Format(time.DateTime))
	}
	fact("state", "%s", state)
	if c.By != "" {
		fact("why it left", "%s (%s, by the %s)", printable(c.Reason), c.Cause, c.By)
	} else if c.Reason != "" {
		fact("why it left", "%s", printable(c.Reason))
	}
	switch {
	case !c.Stored:
		fact("session", "ends on disconnect")
	case c.State == connected:
		fact("session", "stored")
	case c.Expires.IsZero():
		fact("session", "stored, never expires")
	default:
		fact("session", "stored, expires in %s", long(time.Until(c.Expires)))
	}
}

// printOrigin says who the client is, and how it is connected.
func printOrigin(fact func(name, format string, values ...any), c *api.ClientDetail) {
	if c.Node != "" {
		fact("machine", "%s", c.Node)
	}
	if c.User != "" {
		fact("user", "%s", printable(c.User))
	}
	if c.State != connected {
		return
	}
	kind := ""
	if c.Bridge {
		kind = ", a bridge"
	}
	fact("address", "%s on listener %s", c.Address, c.Listener)
	fact("MQTT", "%s, keep alive %d s%s", c.Version, c.KeepAlive, kind)
	if t := c.Transport; t != nil && t.TLS != "" {
		proof := ""
		if name := cmp.Or(t.Subject, t.PSKIdentity); name != "" {
			proof = ", the client is " + printable(name)
		}
		fact("TLS", "%s, %s%s", t.TLS, t.Cipher, proof)
	}
	if hasCertificate(c.Client) {
		fact("certificate", "issued by %s, valid until %s", printable(c.CertificateIssuer),
			certificateExpiry(&c.Client))
	}
}

func printSubscriptions(out *sheet, c *api.ClientDetail) {
	tab := table{names: []string{"SUBSCRIPTION", "QOS"}}
	for _, s := range c.Filters {
		tab.add(text(s.Filter), cell{text: fmt.Sprint(s.QoS)})
	}
	tab.writeBelow(out)
	unmatched := table{names: []string{"NEVER MATCHED SINCE THE BROKER STARTED"}}
	for _, filter := range c.Unmatched {
		unmatched.add(text(filter))
	}
	unmatched.writeBelow(out)
}

func (d *detail) printQueue(out *sheet) error {
	tab := table{names: []string{"FIRST IN THE QUEUE", "QOS", "SIZE", "STATE"}}
	for _, message := range d.Queue {
		var m api.QueuedMessage
		if err := json.Unmarshal(message, &m); err != nil {
			return err
		}
		tab.add(text(m.Topic), cell{text: fmt.Sprint(m.QoS)},
			cell{text: size(m.Size), right: true}, text(m.State))
	}
	tab.writeBelow(out)
	return nil
}
