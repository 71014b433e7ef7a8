package integration_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// desk is a broker, and an operator who may do everything.
type desk struct {
	t *testing.T
	*unio.Server
	socket   string
	operator *adminclient.Client
}

// start starts a broker. change changes its configuration, unless it is nil.
func start(t *testing.T, change func(*config.Config)) *desk {
	t.Helper()
	return startWith(t, servertest.OnSockets(t, "mqtt"), nil, change)
}

// startWith is start for a configuration whose first listener is a socket. log may be nil.
func startWith(
	t *testing.T, cfg *config.Config, log *slog.Logger, change func(*config.Config),
) *desk {
	t.Helper()
	socket := filepath.Join(filepath.Dir(cfg.Listeners[0].Path), "admin")
	cfg.Admin.Listeners = []config.Listener{{Path: socket, Protocol: config.AdminAPI}}
	if change != nil {
		change(cfg)
	}
	node := uniotest.Start(t, cfg, log)
	d := &desk{t: t, Server: node.Server, socket: socket}
	d.operator = d.client("")
	return d
}

// client returns a client with a key, or one that is known by the socket if the key is empty.
func (d *desk) client(key string) *adminclient.Client {
	d.t.Helper()
	c, err := adminclient.New(adminclient.Options{Socket: d.socket, Key: key})
	if err != nil {
		d.t.Fatal(err)
	}
	return c
}

// connect connects a client by MQTT 5. Its session lasts for an hour.
func (d *desk) connect(id string) *servertest.Client {
	d.t.Helper()
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(3600)
	return servertest.MustConnect(d.t, d.Addrs()[0], p)
}

// do sends a request, and fails if the broker refuses it. The query has names and values.
func (d *desk) do(method, path string, in, out any, query ...string) {
	d.t.Helper()
	if err := d.operator.Do(d.t.Context(), method, path, queryOf(query), in, out); err != nil {
		d.t.Fatalf("%s %s %v: %v", method, path, query, err)
	}
}

// refused sends a request, and expects an error with a code.
func (d *desk) refused(c *adminclient.Client, method, path, code string, query ...string) {
	d.t.Helper()
	err := c.Do(d.t.Context(), method, path, queryOf(query), nil, nil)
	if p, ok := errors.AsType[*adminclient.Problem](err); !ok || p.Code != code {
		d.t.Errorf("%s %s %v: %v; want %s", method, path, query, err, code)
	}
}

func queryOf(words []string) url.Values {
	q := url.Values{}
	for i := 0; i < len(words); i += 2 {
		q.Add(words[i], words[i+1])
	}
	return q
}

// page is a page of a list.
type page struct {
	Items  []client
	Next   string
	Total  int
	Facets map[string]map[string]int
}

type client struct {
	ID, State, Cause, By, Reason string
	Queued                       int
}

func (p *page) ids() (all []string) {
	for _, c := range p.Items {
		all = append(all, c.ID)
	}
	return all
}

func TestClientsAreListedPageByPage(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	var want []string
	for i := range 10 {
		id := "client/" + strconv.Itoa(i) + "%"
		d.connect(id)
		want = append(want, id)
	}
	for _, order := range []string{"id", "-id", "since", "-rate_in", "address"} {
		var got []string
		for cursor := ""; ; {
			var p page
			d.do("GET", "/clients", nil, &p, "limit", "3", "sort", order, "cursor", cursor)
			got = append(got, p.ids()...)
			if p.Total != 10 {
				t.Errorf("%d clients in all", p.Total)
			}
			cursor = p.Next
			if cursor == "" {
				break
			}
		}
		if order == "-id" {
			slices.Reverse(got)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("by %s: %v", order, got)
		}
	}
	var p page
	d.do("GET", "/clients", nil, &p, "limit", "2", "offset", "7")
	if !slices.Equal(p.ids(), want[7:9]) {
		t.Errorf("after seven: %v", p.ids())
	}
	d.do("GET", "/clients", nil, &p, "q", "CLIENT/3", "version", "3.1.1")
	if len(p.Items) != 0 || p.Facets["version"]["5.0"] != 1 || len(p.Facets["state"]) != 0 {
		t.Errorf("a facet does not ignore its own filter only: %+v", p)
	}
	d.refused(d.operator, "GET", "/clients", "invalid", "sort", "color")
	d.refused(d.operator, "GET", "/clients", "invalid", "limit", "501")
	d.refused(d.operator, "GET", "/clients", "invalid", "colour", "red")
}

// away waits until the client is not connected any more, and returns its row.
func (d *desk) away(id string) client {
	d.t.Helper()
	var p page
	testenv.Until(d.t, id+" is offline", func() bool {
		d.do("GET", "/clients", nil, &p, "id", id, "state", "offline")
		return len(p.Items) > 0
	})
	return p.Items[0]
}

func TestAListSaysWhyAClientHasLeft(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	kicked, old := d.connect("kicked"), d.connect("twice")
	d.connect("twice")
	d.connect("left")
	_, _ = kicked, old
	d.do("POST", "/client/disconnect", nil, nil, "id", "kicked")
	if p, ok := kicked.Receive().(*mqtt.Disconnect); !ok ||
		p.Reason != mqtt.AdministrativeAction {
		t.Errorf("the client got %v", p)
	}
	c := d.away("kicked")
	if c.Cause != "administrative_action" || c.By != "broker" || c.Reason == "" {
		t.Errorf("%+v", c)
	}
	d.refused(d.operator, "POST", "/client/disconnect", "not_connected", "id", "kicked")
	d.refused(d.operator, "POST", "/client/disconnect", "unknown_client", "id", "nobody")
}

func TestAnOperatorChangesASession(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	a, b := d.connect("a"), d.connect("b")
	d.do("PUT", "/client/subscription", map[string]any{"filter": "x/#", "qos": 1}, nil, "id", "a")
	b.Publish("x/1", "one", 1)
	p, ok := a.Receive().(*mqtt.Publish)
	if !ok || string(p.Payload) != "one" {
		t.Fatalf("got %v", p)
	}
	_ = a.Close()
	d.away("a")
	b.Publish("x/2", "two", 1)
	var queue struct {
		Items []struct {
			Topic, State string
			Payload      []byte
		}
	}
	d.do("GET", "/client/queue", nil, &queue, "id", "a")
	if n := len(queue.Items); n == 0 || string(queue.Items[n-1].Payload) != "two" {
		t.Errorf("the queue is %+v", queue)
	}
	d.do("DELETE", "/client/subscription", nil, nil, "id", "a", "filter", "x/#")
	d.refused(d.operator, "DELETE", "/client/subscription", "unknown_subscription", "id", "a",
		"filter", "x/#")
	d.do("DELETE", "/client", nil, nil, "id", "a")
	d.refused(d.operator, "GET", "/client", "unknown_client", "id", "a")
}

// key makes a key with these scopes.
func (d *desk) key(scopes ...string) *adminclient.Client {
	d.t.Helper()
	var k struct{ Secret string }
	d.do("POST", "/keys", map[string]any{"name": "test", "scopes": scopes}, &k)
	return d.client(k.Secret)
}

func TestAPayloadNeedsItsScope(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	a, b := d.connect("a"), d.connect("b")
	a.Subscribe("x", 1)
	_ = a.Close()
	b.Publish("x", "secret", 1)
	for scope, size := range map[string]int{"clients:read": 0, "*": 6} {
		c := d.operator
		if scope != "*" {
			c = d.key(scope)
		}
		var queue struct{ Items []struct{ Payload []byte } }
		if err := c.Do(t.Context(), "GET", "/client/queue", queryOf([]string{"id", "a"}), nil,
			&queue); err != nil {
			t.Fatal(err)
		}
		if len(queue.Items) != 1 || len(queue.Items[0].Payload) != size {
			t.Errorf("with %s: %+v", scope, queue)
		}
	}
}

// operation is an operation in the description of the API.
type operation struct {
	method, path string
	ID           string `json:"operationId"`
	Scope        string `json:"x-scope"`
	Tenants      bool   `json:"x-tenants"`
	Parameters   []struct {
		In, Name string
		Required bool
		Schema   schema
	}
	RequestBody content
	Responses   map[string]content
}

// content is what a request or an answer may have, by its type.
type content struct {
	Content map[string]struct{ Schema schema }
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	Enum                 []any
	Items                *schema
	Properties           map[string]schema
	AdditionalProperties any // false, or a schema
	Required             []string
}

// describe returns all operations, and the schemas that they refer to.
func (d *desk) describe() (all []operation, schemas map[string]schema) {
	d.t.Helper()
	var api struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Schemas map[string]schema }
	}
	d.do("GET", "/openapi.json", nil, &api)
	for path, item := range api.Paths {
		for method, text := range item {
			o := operation{method: method, path: path}
			if err := json.Unmarshal(text, &o); err != nil {
				d.t.Fatal(err)
			}
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b operation) int { return len(a.ID) - len(b.ID) })
	return all, api.Components.Schemas
}
