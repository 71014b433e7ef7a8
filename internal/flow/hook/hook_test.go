package hook

import (
	"bytes"
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/mqtt"
)

type service func(ctx context.Context, request []byte) (sink.Answer, error)

func (s service) Call(ctx context.Context, body []byte) (sink.Answer, error) { return s(ctx, body) }

func ask(ctx context.Context, h *Hook, topic string, size int) error {
	_, err := h.Ask(ctx, nil, &mqtt.Publish{Topic: []byte(topic), Payload: make([]byte, size)})
	return err
}

func TestOnlyAValidAnswerPassesAMessage(t *testing.T) {
	for _, c := range []struct {
		topic, answer string
		passes        bool
	}{
		{"a", "", true},
		{"a", " {}\n", true},
		{"a", `{"topic":"b/$SYSTEM"}`, true},
		{"$SYS/broker/connection/b/state", `{"retain":true}`, true},
		{"a", "null", false},
		{"a", "{}<html>", false},
		{"a", "{}{}", false},
		{"a", `{"topic":"$SYS/broker/connection/b/state"}`, false},
		{"site/a", `{"topic":"site/$SYS/broker/uptime"}`, false},
		{"site-a", `{"topic":"site-$CONTROL"}`, false},
		{"$tenant/t/a", `{"topic":"$tenant/t/$SYS/broker/connection/b/state"}`, false},
		{"$tenant/t/a", `{"topic":"$tenant/u/a"}`, false},
		{"$tenant/t/a", `{"topic":"a"}`, false},
	} {
		h := New(service(func(context.Context, []byte) (sink.Answer, error) {
			return sink.Answer{Status: http.StatusOK, Body: []byte(c.answer)}, nil
		}), time.Minute)
		if err := ask(t.Context(), h, c.topic, 0); (err == nil) != c.passes {
			t.Errorf("%s with %q: %v", c.topic, c.answer, err)
		}
	}
}

func TestErrorsOfATenantOpenOnlyItsBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := 0
		h := New(service(func(_ context.Context, request []byte) (sink.Answer, error) {
			if bytes.Contains(request, []byte("greedy")) {
				failed++
				return sink.Answer{Status: http.StatusInternalServerError}, nil
			}
			return sink.Answer{Status: http.StatusNoContent}, nil
		}), time.Minute)
		for range 3 {
			for range maxErrors {
				_ = ask(t.Context(), h, "$tenant/greedy/a", 0)
			}
			for _, topic := range []string{"$tenant/quiet/a", "a"} {
				if err := ask(t.Context(), h, topic, 0); err != nil {
					t.Errorf("%s: %v", topic, err)
				}
			}
		}
		if failed != maxErrors {
			t.Errorf("%d requests have failed, want %d", failed, maxErrors)
		}
	})
}

func TestSlowRequestsOfATenantLeaveRoomForOthers(t *testing.T) {
	for size, want := range map[int]int64{0: tenantOpen, tenantBytes: 1} {
		synctest.Test(t, func(t *testing.T) {
			var open atomic.Int64
			h := New(service(func(ctx context.Context, request []byte) (sink.Answer, error) {
				if bytes.Contains(request, []byte("greedy")) {
					open.Add(1)
					<-ctx.Done()
				}
				return sink.Answer{Status: http.StatusNoContent}, ctx.Err()
			}), time.Hour)
			for range maxOpen + 1 {
				go func() { _ = ask(t.Context(), h, "$tenant/greedy/a", size) }()
			}
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := ask(ctx, h, "$tenant/quiet/a", 0); err != nil || open.Load() != want {
				t.Errorf("got %v beside %d requests, want %d", err, open.Load(), want)
			}
		})
	}
}
