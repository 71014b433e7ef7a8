package http

import (
	"bytes"
	"context"
	"maps"
	"net/http"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Call implements sink.Caller.
func (c *connector) Call(ctx context.Context, body []byte) (sink.Answer, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(),
		bytes.NewReader(body))
	if err != nil {
		return sink.Answer{}, sink.WithoutURL(err)
	}
	r.Header.Set("Content-Type", jsonType)
	// It is not sent, but lets net/http retry if the server has just closed an idle connection.
	r.Header["Idempotency-Key"] = nil
	maps.Copy(r.Header, c.header)
	return c.Do(r)
}
