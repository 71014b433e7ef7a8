package homeassistant

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	tokenHeader    = "X-Supervisor-Token"
	requestTimeout = 30 * time.Second
	maxBackoff     = time.Minute
)

// supervisor is the API of Home Assistant's Supervisor.
type supervisor struct{ url, token string }

// announce tells Home Assistant and other apps how to log in. It retries until ctx ends.
func (s *supervisor) announce(ctx context.Context, port int, st *state, log io.Writer) {
	name, _ := os.Hostname()
	access := func(user string) map[string]any {
		return map[string]any{
			"host": name, "port": port, "ssl": false, "protocol": "3.1.1", "username": user,
			"password": st.Passwords[user],
		}
	}
	for backoff := time.Second; ; backoff = min(2*backoff, maxBackoff) {
		err := s.send(ctx, http.MethodPost, "/discovery",
			map[string]any{"service": "mqtt", "config": access(coreUser)})
		if err == nil {
			_ = s.send(ctx, http.MethodDelete, "/services/mqtt", nil) // fails if there is none
			err = s.send(ctx, http.MethodPost, "/services/mqtt", access(appsUser))
		}
		if err == nil {
			fmt.Fprintf(log, "Home Assistant and its apps reach the broker at %s:%d.\n", name, port)
			return
		}
		fmt.Fprintf(log, "Warning: the broker is not announced: %v. Only one app can provide "+
			"MQTT, so stop the Mosquitto app if it runs.\n", err)
		if !clock.Sleep(ctx, backoff) {
			return
		}
	}
}

func (s *supervisor) send(ctx context.Context, method, path string, body any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set(tokenHeader, s.token)
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	why, _ := io.ReadAll(io.LimitReader(answer.Body, 300)) // the status may have to do
	return fmt.Errorf("%s %s: %s %q", method, path, answer.Status, why)
}
