package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

const hookTime = 5 * time.Second

type verdict struct {
	Allow     bool              `json:"allowProvisioning"`
	Overrides map[string]string `json:"parameterOverrides"`
}

// askHook returns the parameters for the template. h may be nil.
func (p *Provisioning) askHook(
	c iot.Call, h *Hook, parameters map[string]string, event iot.Object,
) (map[string]string, error) {
	values := make(map[string]string)
	if maps.Copy(values, parameters); h == nil {
		return values, nil
	}
	v, err := p.post(c, h.URL, event.With("parameters", values))
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err // the URL may have a secret
		}
		p.log.Warn("things: a provisioning hook has failed",
			slog.Any("template", event["templateArn"]),
			slog.String("tenant", c.Tenant), slog.Any("error", err))
		return nil, iot.Internal.Errorf("the hook has failed: try again")
	}
	if !v.Allow {
		return nil, iot.Forbidden.Errorf("the hook has refused the device")
	}
	maps.Copy(values, v.Overrides)
	return values, nil
}

func (p *Provisioning) post(c iot.Call, to string, event iot.Object) (v verdict, _ error) {
	ctx, cancel := context.WithTimeout(c, hookTime)
	defer cancel()
	text, _ := json.Marshal(event) // it has only strings
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(text))
	if err != nil {
		return v, err
	}
	r.Header.Set("Content-Type", "application/json")
	client := http.Client{
		Transport: &http.Transport{
			DialContext:       p.reach(c.Tenant).Dial,
			DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	response, err := client.Do(r)
	if err != nil {
		return v, err
	}
	defer func() { _ = response.Body.Close() }() // it is read
	if response.StatusCode != http.StatusOK {
		return v, errors.New("expected the status 200, not " + response.Status)
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxRequest)).Decode(&v)
	return v, err
}
