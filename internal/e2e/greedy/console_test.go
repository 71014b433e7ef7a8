//go:build e2e && linux

package greedy

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// anonymousCallers is how many requests without a login are sent at once.
const anonymousCallers = 32

// askForCharts stores payloads that are expensive to parse, and asks for their buckets.
func (g *greed) askForCharts(random *rand.Rand) error {
	stream := object{"filters": []string{"chart/#"}, "max_bytes": "10M"}
	if err := g.ask("PUT", "/streams/charts", stream, nil); err != nil {
		return err
	}
	item := []string{",0", ",[]", `,{"":0}`}[random.IntN(3)]
	payload := fmt.Appendf(nil, `{"n":1,"all":[0%s]}`, strings.Repeat(item, 1_000_000/len(item)))
	err := g.publish(random, 8, func(int) *mqtt.Publish {
		return &mqtt.Publish{Topic: []byte("chart/large"), Payload: payload, QoS: 1}
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(g.Context(), testenv.Patience)
	defer cancel()
	for range 4 {
		// Another field makes the broker read the messages again.
		fields := []string{"n", fmt.Sprint("all.", random.IntN(100_000))}
		query := url.Values{"filter": {"chart/#"}, "field": fields}
		err := g.operator.Do(ctx, "GET", "/buckets", query, nil, new(json.RawMessage))
		if err != nil {
			return err
		}
	}
	return nil
}

// longSearch has as many words as a search may have, and nearly each section has some of them.
const longSearch = "broker client message topic session flow stream user rule limit tenant node " +
	"file port queue store error log key name size time tls api"

func (g *greed) searchManual(*rand.Rand) error {
	return floodAnonymously(func() error { return g.search(longSearch) })
}

func (g *greed) guessOperators(random *rand.Rand) error {
	guesses := make(chan int, anonymousCallers)
	for range anonymousCallers {
		guesses <- random.Int()
	}
	// Each guess is refused, so there is no error to tell from the others.
	_ = floodAnonymously(func() error { return g.logInToConsole(fmt.Sprint(<-guesses)) })
	return nil
}

// floodAnonymously sends many requests at once. It returns an error if none of them succeeds.
func floodAnonymously(send func() error) error {
	var callers errgroup.Group
	succeeded := make(chan struct{}, anonymousCallers)
	for range anonymousCallers {
		callers.Go(func() error {
			err := send()
			if err == nil {
				succeeded <- struct{}{}
			}
			return err
		})
	}
	err := callers.Wait()
	if len(succeeded) > 0 {
		return nil
	}
	return err
}

// search searches the manual, without a login.
func (u *user) search(words string) error {
	address := "http://" + u.admin + "/manual/search.json?q=" + url.QueryEscape(words)
	r, err := http.NewRequestWithContext(u.Context(), "GET", address, nil)
	if err != nil {
		return err
	}
	return u.send(r)
}

// logInToConsole logs in as the broker's own operator.
func (u *user) logInToConsole(password string) error {
	body := strings.NewReader(fmt.Sprintf(`{"name":%q,"password":%q}`, operatorName, password))
	address := "http://" + u.admin + "/api/v1/login"
	r, err := http.NewRequestWithContext(u.Context(), "POST", address, body)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	return u.send(r)
}
