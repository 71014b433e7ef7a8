package homeassistant

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	tokenHeader    = "X-Supervisor-Token"
	requestTimeout = 30 * time.Second
	maxResponse    = 64 << 10 // bytes
	servicePath    = "/services/mqtt"
)

// supervisor is the API of Home Assistant's Supervisor.
type supervisor struct{ url, token string }

// endpoint says where a broker is, and how to log in there.
type endpoint struct {
	Host     string `json:"host"`
	Port     int    `json:"port"`
	TLS      bool   `json:"ssl"`
	Protocol string `json:"protocol"`
	Username string `json:"username"`
	Password string `json:"password"`
}

// service is the broker that the Supervisor names to other apps.
type service struct {
	endpoint
	Provider string `json:"addon"` // This is the slug of the app that has registered it.
}

// service returns the MQTT service, or nil if no app provides it.
func (s *supervisor) service(ctx context.Context) (*service, error) {
	var registered service
	status, err := s.request(ctx, http.MethodGet, servicePath, nil, &registered)
	if status == http.StatusBadRequest {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &registered, nil
}

// register provides the MQTT service. It fails while an app is registered.
func (s *supervisor) register(ctx context.Context, e endpoint) error {
	_, err := s.request(ctx, http.MethodPost, servicePath, e, nil)
	return err
}

// unregister removes the MQTT service. The Supervisor does not check which app has registered it.
func (s *supervisor) unregister(ctx context.Context) error {
	_, err := s.request(ctx, http.MethodDelete, servicePath, nil, nil)
	return err
}

// discover offers the broker to Home Assistant's MQTT integration.
func (s *supervisor) discover(ctx context.Context, e endpoint) error {
	message := map[string]any{"service": "mqtt", "config": e}
	_, err := s.request(ctx, http.MethodPost, "/discovery", message, nil)
	return err
}

// request sends body as JSON, and decodes the data of the response into result. Both may be nil.
// Any status but 200 is an error.
func (s *supervisor) request(
	ctx context.Context, method, path string, body, result any,
) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return 0, err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(text))
	if err != nil {
		return 0, err
	}
	r.Header.Set(tokenHeader, s.token)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(io.LimitReader(response.Body, maxResponse))
	switch {
	case response.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s %.300q", response.Status, text)
	case err == nil && result != nil:
		err = json.Unmarshal(text, &struct {
			Data any `json:"data"`
		}{result})
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w", method, path, err)
	}
	return response.StatusCode, err
}
