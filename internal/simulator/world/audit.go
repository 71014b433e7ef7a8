package world

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// audit reads what the servers keep: the retained messages and the presence on each node, the
// streams, and the dead letters.
func (w *world) audit() {
	for _, n := range w.nodes {
		if !n.isEnlisted() {
			continue
		}
		for _, space := range plan.Spaces {
			if space == plan.Host || space.IsTenant() && w.plan.Setup.Tenants {
				w.addVisitor(fmt.Sprint(history.AuditorPrefix, n.index, space), n, space, "#", 0)
			}
		}
		if w.plan.Setup.Presence {
			w.addVisitor(fmt.Sprint("watcher", n.index), n, plan.Host, history.PresenceFilter, 0)
		}
	}
	time.Sleep(quietTime)
	for _, planned := range w.plan.Objects {
		o := w.objects[planned.Name]
		if !o.isWanted() {
			continue
		}
		read := o.readDeadLetters
		if o.Kind == plan.Stream {
			read = o.readStream
		}
		if err := read(w.members(o.Site)[0].api, w.now()); err != nil {
			w.complain(history.Complaint{
				Rule: history.Unfinished, Subject: "read", Object: o.Object, Text: err.Error(),
			})
		}
	}
}

// readStream also compares the two orders in which a stream can be read.
func (o *object) readStream(api *adminClient, now time.Duration) (err error) {
	began := time.Now()
	o.Content, err = o.readPages(api, "&limit=97", now)
	if err != nil || o.Keep > 0 { // A history may be trimmed meanwhile.
		return err
	}
	reversed, err := o.readPages(api, "&limit=97&order=newest", now+time.Since(began))
	if err == nil && !slices.Equal(sortedPayloads(o.Content), sortedPayloads(reversed)) {
		return fmt.Errorf("%s has %d messages from the oldest on, and %d others from the newest on",
			o.Name, len(o.Content), len(reversed))
	}
	if err != nil {
		return err
	}
	return o.readGaps(api, began.Add(-now))
}

// readGaps asks for a chart of a field that no message has. At zero, the time of the plan was 0.
func (o *object) readGaps(api *adminClient, zero time.Time) error {
	query := url.Values{"stream": {o.Name}, "filter": {o.Filter}, "field": {"none"}}
	_, owner, _ := strings.Cut(o.path(""), "?")
	request := "GET /api/v1/buckets?" + owner + "&" + query.Encode()
	body, _, err := api.fetch(request, nil, requestTimeout)
	if err != nil {
		return err
	}
	var chart struct {
		Gaps []struct {
			From, To int64
			QoS      string
		}
	}
	err = json.Unmarshal(body, &chart)
	for _, gap := range chart.Gaps {
		from, to := time.UnixMilli(gap.From).Sub(zero), time.UnixMilli(gap.To).Sub(zero)
		o.Gaps = append(o.Gaps,
			history.Gap{Period: history.Period{From: from, To: to}, OnlyQoS0: gap.QoS == "0"})
	}
	return err
}

func sortedPayloads(all []*history.Delivery) (payloads []string) {
	for _, d := range all {
		payloads = append(payloads, d.Payload)
	}
	slices.Sort(payloads)
	return payloads
}

func (o *object) readPages(
	api *adminClient, query string, now time.Duration,
) (all []*history.Delivery, _ error) {
	request := "GET /api/v1" + o.path("/messages") + query
	began := time.Now().Add(-now) // At this date, the time of the plan was 0.
	for next := request; ; {
		body, header, err := api.fetch(next, nil, requestTimeout)
		if err != nil {
			return nil, err
		}
		for line := range bytes.Lines(body) {
			var m struct {
				Topic, Payload string
				Time           time.Time
			}
			if err := json.Unmarshal(line, &m); err != nil {
				return nil, err
			}
			d := newDelivery(m.Topic, []byte(m.Payload), now)
			d.Stored = m.Time.Sub(began)
			all = append(all, d)
		}
		if cut, err := time.Parse(time.RFC3339, header.Get("Unio-Cut-Before")); err == nil {
			o.CutBefore = new(cut.Sub(began))
		}
		cursor := header.Get("Unio-Cursor")
		if cursor == "" {
			return all, nil
		}
		next = request + "&cursor=" + url.QueryEscape(cursor)
	}
}

// deadLetterPage has the fields that a queue and a flow fill, each its own.
type deadLetterPage struct {
	Last  uint64
	Items []struct {
		ID           uint64
		Topic        string
		QueuePayload []byte `json:"payload_base64"`
		FlowPayload  []byte `json:"base64OriginalPayload"`
	}
}

func (o *object) readDeadLetters(api *adminClient, now time.Duration) error {
	for after := uint64(0); ; {
		var page deadLetterPage
		path := fmt.Sprint(o.path("/dead-letters"), "&after=", after)
		if err := api.call(http.MethodGet, path, nil, &page); err != nil || len(page.Items) == 0 {
			return err
		}
		for _, letter := range page.Items {
			payload := slices.Concat(letter.QueuePayload, letter.FlowPayload)
			// The result of a flow with a mode has the payload as a string.
			payload = bytes.ReplaceAll(payload, []byte(`\"`), []byte(`"`))
			o.DeadLetters = append(o.DeadLetters, newDelivery(letter.Topic, payload, now))
			after = max(letter.ID, page.Last)
		}
	}
}

// checkWorkers complains of a queue whose messages wait while one of its workers is idle.
func (w *world) checkWorkers() {
	for _, planned := range w.plan.Objects {
		o := w.objects[planned.Name]
		if o.Kind != plan.Queue || !o.isWanted() {
			continue
		}
		var status struct {
			Messages int
			InFlight int `json:"in_flight"`
		}
		err := w.members(o.Site)[0].api.call(http.MethodGet, o.path(""), nil, &status)
		if err != nil || status.Messages == status.InFlight {
			continue
		}
		time.Sleep(quietTime)
		worksHere := func(f *filter) bool {
			return f.confirmed && strings.HasPrefix(f.Topic, "$queue/"+o.Name)
		}
		now := w.now()
		w.eachClient(func(c *client) {
			isIdle := c.isConnected() && max(c.conn.Answered, c.lastDelivery.At) < now-2*quietTime
			if isIdle && slices.ContainsFunc(c.filters, worksHere) {
				w.complain(history.Complaint{
					Rule: history.Unfinished, Subject: "idle worker", Client: c.Client,
					Object: o.Object,
					Text: fmt.Sprintf("%s gets nothing, while %d messages wait in %s",
						c.ID, status.Messages-status.InFlight, o.Name),
				})
			}
		})
	}
}
