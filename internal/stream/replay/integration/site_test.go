package integration_test

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

type object = map[string]any

// site is a node in the test's process.
type site struct {
	*testing.T
	*uniotest.Node
	config *nodetest.Config
}

// start starts a node that has the stream plant.
func start(t *testing.T, lines ...string) *site {
	t.Helper()
	t.Parallel()
	c := nodetest.OnSocket(t, append(lines, "allow_anonymous true", "max_queued_messages 0")...)
	c.DataDir = c.Dir
	s := &site{t, uniotest.Start(t, c.Parse(t), nil), c}
	s.do("PUT", "/streams/plant", object{"filters": []string{"plant/#"}}, nil)
	return s
}

func (s *site) try(method, path string, body, answer any) error {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	return errors.Join(err, s.Admin.Do(s.Context(), method, path, query, body, answer))
}

func (s *site) do(method, path string, body, answer any) {
	s.Helper()
	if err := s.try(method, path, body, answer); err != nil {
		s.Fatal(err)
	}
}

// refuses expects an error of the API that has a text.
func (s *site) refuses(method, path string, body any, text string) {
	s.Helper()
	if err := s.try(method, path, body, nil); err == nil || !strings.Contains(err.Error(), text) {
		s.Errorf("%s %s with %v: got %v, want %q", method, path, body, err, text)
	}
}

// connect connects a client with a persistent session.
func (s *site) connect(id string, filters ...string) *servertest.Client {
	s.Helper()
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(3600)
	c := servertest.MustConnect(s.T, s.Addrs()[0], p)
	for _, filter := range filters {
		c.Subscribe(filter, 1)
	}
	return c
}

// count publishes the numbers from first to last, and returns when they are stored.
func count(c *servertest.Client, topic string, first, last int) {
	for n := first; n < last; n++ {
		c.Publish(topic, fmt.Sprint(n), 0)
	}
	c.Publish(topic, fmt.Sprint(last), 1)
}

// receive returns the next message of a client, as "TOPIC=PAYLOAD".
func receive(c *servertest.Client) string {
	p := c.Message()
	c.Acknowledge(p)
	return string(p.Topic) + "=" + string(p.Payload)
}

// getsNumbers expects the numbers from first to last, and nothing else.
func (s *site) getsNumbers(c *servertest.Client, topic string, first, last int) {
	s.Helper()
	for n := first; n <= last; n++ {
		if got, want := receive(c), fmt.Sprint(topic, "=", n); got != want {
			s.Fatalf("got %s, want %s", got, want)
		}
	}
	if more := c.Ping(); len(more) > 0 {
		s.Errorf("%d more messages have come", len(more))
	}
}
