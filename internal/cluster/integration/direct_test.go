package integration_test

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestAClientIsAskedThroughAnyNode(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	dev := a.guest("dev")
	ask := func(m *machine, id string) <-chan api.DirectResult {
		done := make(chan api.DirectResult, 1)
		go func() {
			var r api.DirectResult
			body := map[string]any{"topic": "get", "qos": 1, "answer_topic": "state", "timeout": 15}
			query := url.Values{"id": {id}}
			err := m.admin.Do(t.Context(), "POST", "/client/message", query, body, &r)
			if err != nil {
				r.Reason = err.Error()
			}
			done <- r
		}()
		return done
	}
	for _, m := range []*machine{a, b, c} {
		done := ask(m, "dev")
		dev.Acknowledge(dev.Message())
		dev.Publish("state", m.address(), 1)
		if r := <-done; r.Result != direct.Answered || r.Answer.Text != m.address() {
			t.Errorf("through %s: %+v", m.address(), r)
		}
		if r := <-ask(m, "nobody"); r.Result != direct.NotConnected {
			t.Errorf("nobody, through %s: %+v", m.address(), r)
		}
	}
}

func TestAClientStaysConnectedForCallersWhileItsSessionMoves(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	balance(a, b, c)
	moving, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for n := range 12 {
		id := fmt.Sprint("dev", n)
		conn, _ := a.connect(id)
		callers.Go(func() {
			for moving.Err() == nil {
				var r api.DirectResult
				body, query := map[string]any{"topic": "get"}, url.Values{"id": {id}}
				// After an error, the result is empty.
				_ = a.admin.Do(moving, "POST", "/client/message", query, body, &r)
				if r.Result != direct.NotConnected {
					continue
				}
				if answersPing(conn) {
					t.Errorf("%s is called not connected", id)
				}
				return
			}
		})
	}
	b.stop()
}

// answersPing reports whether a client is still connected. It discards its messages.
func answersPing(c *servertest.Client) bool {
	for err := c.TrySend(new(mqtt.Pingreq)); err == nil; {
		var p mqtt.Packet
		p, err = c.TryReceive()
		if err == nil && p.Type() == mqtt.PINGRESP {
			return true
		}
	}
	return false
}
