//go:build e2e && linux

package greedy

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// connect logs in. It returns an error also if the broker refuses the client.
func (u *user) connect(p mqtt.Connect, timeout time.Duration) (*servertest.Client, error) {
	conn, err := u.from.Dial("tcp", u.mqtt)
	if err != nil {
		return nil, err
	}
	if u.tenant != "" {
		p.Username, p.HasUsername = "ann@"+u.tenant, true
		p.Password, p.HasPassword = []byte(u.tenant), true
	}
	c := &servertest.Client{Conn: conn, Version: p.Version, Timeout: timeout}
	ack, err := c.TryConnect(p)
	if err == nil && ack.Reason.Failed() {
		err = fmt.Errorf("CONNACK: %w: %s", ack.Reason, ack.Properties.ReasonString)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return c, nil
}

func hello(id string, stored bool) mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	if stored {
		p.Properties.SetSessionExpiry(3600)
	}
	return p
}

// ask sends a request to the admin API, as the tenant's operator.
func (u *user) ask(method, path string, body, answer any) error {
	ctx, cancel := context.WithTimeout(u.Context(), testenv.Patience)
	defer cancel()
	return u.operator.Do(ctx, method, path, nil, body, answer)
}

// send sends a request from the user's address. It returns an error unless that succeeds.
func (u *user) send(r *http.Request) error {
	transport := &http.Transport{DialContext: u.from.DialContext, DisableKeepAlives: true}
	sender := &http.Client{
		Transport: transport, Timeout: testenv.Patience,
		// A broker without a manual redirects to the internet, where no load may go.
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	response, err := sender.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %.40s: %s: %.300s", r.Method, r.URL.Path, response.Status, text)
	}
	return err
}

// postTopic publishes by HTTP, which has no tenants.
func (u *user) postTopic(name string, payload []byte) error {
	url := "http://" + u.http + "/topics/" + name
	r, err := http.NewRequestWithContext(u.Context(), "POST", url, bytes.NewReader(payload))
	if err != nil {
		return err
	}
	return u.send(r)
}

// askAWS sends a signed request to aws_api. The path and the query need no escapes.
func (u *user) askAWS(service, path, query string, body []byte) error {
	url := "http://" + u.aws + path + "?" + query
	r, err := http.NewRequestWithContext(u.Context(), "POST", url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/us-east-1/" + service + "/aws4_request"
	canonical := fmt.Appendf(nil, "POST\n%s\n%s\nhost:%s\nx-amz-date:%s\n\nhost;x-amz-date\n%x",
		path, query, u.aws, now, sha256.Sum256(body))
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sha256.Sum256(canonical))
	signature := []byte("AWS4" + u.awsSecret)
	for _, text := range append(strings.Split(scope, "/"), toSign) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	r.Header.Set("X-Amz-Date", now)
	r.Header.Set("Authorization", fmt.Sprintf(
		"AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=host;x-amz-date, Signature=%x",
		u.awsKey, scope, signature))
	return u.send(r)
}
