package world

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// beAsked has the operator send the client a direct message through a node, once.
func (c *client) beAsked(n *node) {
	w := c.world
	ask := &history.Ask{Payload: fmt.Sprint(c.ID, " ", len(c.Asks)), Sent: w.now()}
	c.Asks = append(c.Asks, ask)
	query := url.Values{"id": {c.ID}, "mount_point": {c.Space.Prefix()}}
	body := map[string]any{"topic": plan.AskTopic, "text": ask.Payload, "qos": 1, "timeout": 2}
	w.tasks.Go(func() {
		var answer struct{ Result string }
		err := n.api.call(http.MethodPost, "/client/message?"+query.Encode(), body, &answer)
		if _, isRefused := errors.AsType[refusal](err); isRefused {
			answer.Result = history.Refused
		}
		c.with(func() { ask.Returned, ask.Result = w.now(), answer.Result })
	})
}

// handleDirect notes a direct message, and acknowledges it at once.
func (c *client) handleDirect(d *history.Delivery, packetID uint16) {
	conn := c.conn
	conn.Directs = append(conn.Directs, d)
	conn.unacked++
	conn.acknowledge(d, packetID)
}
