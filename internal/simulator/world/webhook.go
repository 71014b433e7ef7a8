package world

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/process"
)

// webhook is the target of flows. The path of a request is the name of its flow.
type webhook struct {
	world  *world
	server http.Server

	mu                       sync.Mutex
	refusesUntil, hangsUntil time.Duration
}

func startWebhook(w *world) (*webhook, error) {
	stack := w.network.AddHost(addressOf(webhookAddresses, 0)).NewStack()
	l, err := stack.Listen(context.Background(), nil, "tcp", "0.0.0.0:80")
	if err != nil {
		return nil, err
	}
	h := &webhook{world: w}
	h.server.Handler = h
	go func() { _ = h.server.Serve(l) }() // It ends with Close.
	return h, nil
}

// fail makes the webhook hang, or answer with status 503, for a time.
func (h *webhook) fail(hangs bool, length time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	until := &h.refusesUntil
	if hangs {
		until = &h.hangsUntil
	}
	*until = max(*until, process.Now()+length)
}

// ServeHTTP keeps a result only if it answers with success. It rejects a request with poison, and
// drops one whose sender has not waited for the answer.
func (h *webhook) ServeHTTP(res http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	clock.Sleep(req.Context(), time.Duration(h.world.plan.Setup.WebhookTime))
	h.mu.Lock()
	hangsUntil, fails := h.hangsUntil, process.Now() < max(h.refusesUntil, h.hangsUntil)
	h.mu.Unlock()
	switch {
	case err != nil || fails || req.Context().Err() != nil:
		process.SleepUntil(hangsUntil)
		res.WriteHeader(http.StatusServiceUnavailable)
	case bytes.Contains(body, []byte(poison)):
		res.WriteHeader(http.StatusBadRequest)
	default:
		h.keep(req, body)
	}
}

func (h *webhook) keep(req *http.Request, body []byte) {
	var results []json.RawMessage
	if json.Unmarshal(body, &results) != nil {
		results = []json.RawMessage{body} // It is no batch.
	}
	key, now := req.Header.Get("Idempotency-Key"), h.world.now()
	h.world.record(func(*history.History) {
		o := h.world.objects[strings.TrimPrefix(req.URL.Path, "/")]
		for _, result := range results {
			o.Content = append(o.Content, newDelivery(key, result, now))
		}
	})
}
