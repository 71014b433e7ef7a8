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
				w.addVisitor(fmt.Sprint("auditor", n.index, space), n, space, "#", 0)
			}
		}
		if w.plan.Setup.Presence {
			w.addVisitor(fmt.Sprint("watcher", n.index), n, plan.Host, history.PresenceFilter, 0)
		}
	}
	time.Sleep(quietTime)
	for _, planned := range w.plan.Objects {
		o := w.objects[planned.Name]
		if o.Kind == plan.Flow || !o.isWanted() {
			continue
		}
		read := o.readStream
		if o.Kind == plan.Queue {
			read = o.readDeadLetters
		}
		if err := read(w.members(o.Site)[0].api, w.now()); err != nil {
			w.complain(history.Complaint{
				Rule: history.Unfinished, Subject: "read", Object: o.Object, Text: err.Error(),
			})
		}
	}
}

func (o *object) readStream(api *adminClient, now time.Duration) error {
	for query := ""; ; {
		body, header, err := api.fetch("GET /api/v1"+o.path("/messages")+query, nil, requestTimeout)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(body) {
			var m struct{ Topic, Payload string }
			if err := json.Unmarshal(line, &m); err != nil {
				return err
			}
			o.Content = append(o.Content, newDelivery(m.Topic, []byte(m.Payload), now))
		}
		cursor := header.Get("Unio-Cursor")
		if cursor == "" {
			return nil
		}
		query = "&cursor=" + url.QueryEscape(cursor)
	}
}

func (o *object) readDeadLetters(api *adminClient, now time.Duration) error {
	for after := uint64(0); ; {
		var page struct {
			Items []struct {
				ID      uint64
				Topic   string
				Payload []byte `json:"payload_base64"`
			}
		}
		path := fmt.Sprint(o.path("/dead-letters"), "&after=", after)
		if err := api.call(http.MethodGet, path, nil, &page); err != nil || len(page.Items) == 0 {
			return err
		}
		for _, letter := range page.Items {
			o.Content, after = append(o.Content, newDelivery(letter.Topic, letter.Payload, now)),
				letter.ID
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
			isIdle := c.isConnected() && max(c.conn.Answered, c.lastDelivery) < now-2*quietTime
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
