package http

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow/sink"
)

func TestWhatTheAnswersOfServicesMean(t *testing.T) {
	t.Parallel()
	answer := func(status int, body string) sink.Answer {
		return sink.Answer{Status: status, Body: []byte(body)}
	}
	for _, c := range []struct {
		service
		answer    sink.Answer
		text      string
		pause     time.Duration
		permanent bool
	}{
		{ntfy{}, answer(429, `{"code":42901}`), "42901", ntfyRefill, false},
		{slack{}, answer(200, "ok"), "<nil>", 0, false},
		{slack{}, answer(410, "channel_is_archived"), "archived", 0, false},
		{slack{}, sink.Answer{Status: 429, Pause: time.Minute}, "429", time.Minute, false},
		{telegram{}, answer(429, `{"parameters":{"retry_after":7}}`), "429", 7 * time.Second, false},
		{telegram{}, answer(400, `{"description":"chat not found"}`), "not found", 0, false},
		{telegram{}, answer(400, `{"description":"message text is empty"}`), "empty", 0, true},
		{telegram{}, answer(400, `{"parameters":{"migrate_to_chat_id":-5}}`), "to -5", 0, false},
		{telegram{}, answer(200, "<html>"), "expected an answer", 0, false},
	} {
		err := c.judge(c.answer)
		if !strings.Contains(fmt.Sprint(err), c.text) || sink.RetryAfter(err) != c.pause ||
			sink.IsPermanent(err) != c.permanent {
			t.Errorf("%T, %s: %v, with a pause of %v", c.service, c.answer.Body, err,
				sink.RetryAfter(err))
		}
	}
}
