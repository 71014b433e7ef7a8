package integration_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// site is a node of one test.
type site struct {
	testing.TB
	*uniotest.Node
	config *nodetest.Config
}

type object = map[string]any

// newSite returns an open broker with persistence that does not run yet.
func newSite(t testing.TB, lines ...string) *site {
	t.Helper()
	c := nodetest.OnSocket(t, "allow_anonymous true", "auth_ban_delay 0")
	c.Lines = append(c.Lines, lines...)
	c.DataDir = c.Dir
	return &site{TB: t, config: c}
}

func (s *site) run() *site {
	s.Helper()
	s.Node = uniotest.Start(s.TB, s.config.Parse(s.TB), nil)
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// try sends a request such as "GET /rules/trial".
func (s *site) try(request string, body, answer any) error {
	method, path, _ := strings.Cut(request, " ")
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	return errors.Join(err, s.Admin.Do(s.Context(), method, path, query, body, answer))
}

func (s *site) do(request string, body, answer any) {
	s.Helper()
	s.check(s.try(request, body, answer))
}

// refuses expects an error of the API that has a text.
func (s *site) refuses(request string, body any, text string) {
	s.Helper()
	if err := s.try(request, body, nil); err == nil || !strings.Contains(err.Error(), text) {
		s.Errorf("%s: got %v, want %q", request, err, text)
	}
}

func (s *site) learn() {
	s.Helper()
	s.do("POST /rules/learning", object{}, nil)
}

func (s *site) learning() (status learnapi.LearningStatus) {
	s.Helper()
	s.do("GET /rules/learning", nil, &status)
	return status
}

func (s *site) trial() (status learnapi.TrialStatus) {
	s.Helper()
	s.do("GET /rules/trial", nil, &status)
	return status
}

func (s *site) suggestion() string {
	s.Helper()
	var answer learnapi.RulesSuggestion
	s.do("GET /rules/suggestion", nil, &answer)
	return answer.Text
}

// suggests expects a suggestion with exactly these lines after "default deny", without comments.
func (s *site) suggests(want ...string) {
	s.Helper()
	_, text, _ := strings.Cut(s.suggestion(), "default deny\n")
	var got []string
	for line := range strings.Lines(text) {
		statement, _, _ := strings.Cut(line, "  # ")
		got = append(got, statement)
	}
	if got, want := strings.Join(got, "\n"), strings.Join(want, "\n"); got != want {
		s.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func login(id, user, password string) mqtt.Connect {
	return mqtt.Connect{
		Version: mqtt.V5, ClientID: id, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != "",
	}
}

func (s *site) connect(p mqtt.Connect) *servertest.Client {
	s.Helper()
	return servertest.MustConnect(s.TB, s.Addrs()[0], p)
}

// publish publishes at QoS 1, and expects that the broker accepts it.
func (s *site) publish(c *servertest.Client, topic string) {
	s.Helper()
	if code := c.Publish(topic, "x", 1); code >= mqtt.UnspecifiedError {
		s.Fatalf("%s: %v", topic, code)
	}
}
