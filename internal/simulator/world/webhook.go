package world

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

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

// ServeHTTP keeps a result only if it answers with success.
func (h *webhook) ServeHTTP(res http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	h.mu.Lock()
	hangsUntil, fails := h.hangsUntil, process.Now() < max(h.refusesUntil, h.hangsUntil)
	h.mu.Unlock()
	if err != nil || fails {
		process.SleepUntil(hangsUntil)
		res.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	d := newDelivery(req.Header.Get("Idempotency-Key"), body, h.world.now())
	h.world.record(func(*history.History) {
		o := h.world.objects[strings.TrimPrefix(req.URL.Path, "/")]
		o.Content = append(o.Content, d)
	})
}
