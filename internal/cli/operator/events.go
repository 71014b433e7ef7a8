package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// eventTable returns a table of what has happened, the newest first.
func eventTable(all []json.RawMessage) (*table, error) {
	t := &table{names: []string{"LATELY", "EVENT", "DETAILS"}}
	for _, text := range all {
		var e timeline.Event
		if err := json.Unmarshal(text, &e); err != nil {
			return nil, err
		}
		t.add(cell{text: e.Time.Local().Format(time.DateTime)}, eventName(&e), eventDetails(&e))
	}
	return t, nil
}

func eventName(e *timeline.Event) cell {
	c := cell{text: string(e.Event)}
	switch e.Event {
	case reason.Refused, reason.Denied, reason.Limited, reason.Dropped, reason.Fault:
		c.style = trouble
	case reason.Opened, reason.Connected, reason.Disconnected, reason.Subscribed,
		reason.Unsubscribed, reason.WouldDeny:
	}
	return c
}

// eventDetails returns all that is known about an event, in one line.
func eventDetails(e *timeline.Event) cell {
	var parts []string
	if e.Topic != "" {
		topic := printable(e.Topic)
		if e.Several {
			topic += " and others"
		}
		parts = append(parts, topic)
	}
	switch {
	case e.Event == reason.Connected:
		parts = append(parts, "from "+e.Address)
	case e.Reason != "":
		parts = append(parts, printable(e.Reason))
	}
	if e.Option != "" && !strings.Contains(e.Reason, e.Option) {
		parts = append(parts, strings.TrimSpace("see "+e.Option+" "+printable(e.Limit)))
	}
	if e.Count > 1 {
		parts = append(parts, fmt.Sprintf("%d times", e.Count))
	}
	return cell{text: strings.Join(parts, ", ")}
}
