// Package fanout lets operators see and change all machines of a cluster by way of any of them.
//
// A [Question] is a function that every machine has. It is about what this one machine knows, such
// as the clients that it serves. Who asks it gets the answers of all machines, or that of the
// machine that is concerned:
//
//	clients := machines.Add(all, "clients", s.clients)
//	answers, err := clients.Ask(ctx, query, "")       // of all machines
//	client, from, err := client.Find(ctx, id, "none") // of the one that has the client
//
// A [Feed] is a question whose answer goes on, such as what happens.
//
// The machine that an operator has asked checks what the operator may do. The others get the name
// and the scopes with each question, and believe them. Questions and answers are JSON over HTTP, on
// connections of the cluster.
//
// A machine that is lost, or that takes longer than [Patience], is named in the answer, and the
// others are heard. Without a cluster a question is a call of the function, and nothing else.
package fanout

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Patience is how long another machine may take to answer.
const Patience = 5 * time.Second

// IdleConnections is how many connections to each node stay open between questions.
const IdleConnections = 16

// The limits of the connections between machines.
const (
	idleTime       = httpserver.IdleTimeout / 2 // the one who asks closes first
	maxConnections = 4096
	sendTime       = 10 * time.Second // for one value of a Feed
	maxText        = 64 << 20         // bytes of a question or an answer
)

// Network connects the machines. A clustering.Part is one.
type Network interface {
	// Peers returns all machines. Without a cluster there are none.
	Peers() []peer.Peer
	// Ask connects to a machine, where Machines.Serve gets the connection.
	Ask(ctx context.Context, machine uint64) (net.Conn, error)
}

// alone is the Network of a machine without others.
type alone struct{}

func (alone) Peers() []peer.Peer { return nil }

func (alone) Ask(context.Context, uint64) (net.Conn, error) { return nil, errLost }

// Machines are the machines with this broker, for operators.
type Machines struct {
	Network
	api    *admin.API
	mux    *http.ServeMux
	client *http.Client
	types  map[string]reflect.Type
	server *httpserver.Server
	door   door
	served sync.WaitGroup
}

// New returns Machines without questions. Add all of them before Start. With a nil Network there is
// only this machine.
func New(a *admin.API, n Network) *Machines {
	if n == nil {
		n = alone{}
	}
	m := &Machines{Network: n, api: a, mux: http.NewServeMux()}
	m.types = make(map[string]reflect.Type)
	m.door = door{arrived: make(chan net.Conn), closed: make(chan struct{})}
	m.server = httpserver.New(httpserver.Options{
		Handler: m.mux, MaxConnections: maxConnections, Timeout: 2 * Patience,
	})
	m.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			id, _, _ := net.SplitHostPort(address)
			machine, err := strconv.ParseUint(id, 10, 64)
			if err != nil {
				return nil, err
			}
			return n.Ask(ctx, machine)
		},
		IdleConnTimeout: idleTime, MaxIdleConnsPerHost: IdleConnections, DisableCompression: true,
	}}
	return m
}

// Here returns the name of this machine. It is empty without a cluster.
func (m *Machines) Here() string {
	for _, p := range m.Peers() {
		if p.Here {
			return p.Name
		}
	}
	return ""
}

// Start begins to answer other machines. Until then they wait.
func (m *Machines) Start() {
	m.served.Go(func() { _ = m.server.Serve(&m.door) }) // it only ends by Close
}

// Close ends all answers to other machines, and waits for them.
func (m *Machines) Close() {
	_ = m.door.Close()
	m.server.Close()
	m.served.Wait()
	m.client.CloseIdleConnections()
}

// Serve answers the questions that come on a connection from another machine, until it ends.
func (m *Machines) Serve(conn net.Conn) {
	v := &visit{Conn: conn, over: make(chan struct{})}
	select {
	case m.door.arrived <- v:
		<-v.over
	case <-m.door.closed:
	}
}

// door is a listener for connections that the cluster has accepted.
type door struct {
	arrived chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Accept implements net.Listener.
func (d *door) Accept() (net.Conn, error) {
	select {
	case c := <-d.arrived:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (d *door) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// Addr implements net.Listener.
func (*door) Addr() net.Addr { return &net.TCPAddr{} }

// visit is a connection whose end Serve awaits.
type visit struct {
	net.Conn
	over chan struct{}
	once sync.Once
}

// Close implements net.Conn.
func (v *visit) Close() error {
	defer v.once.Do(func() { close(v.over) })
	return v.Conn.Close()
}

// asked is a question as it travels, with the operator who asks.
type asked[I any] struct {
	By *admin.Caller `json:"by"`
	In I             `json:"in"`
}

// handle adds the handler of a question from another machine. An error of answer before its first
// write reaches the one who asks.
func handle[I, O any](m *Machines, name string, answer handler) {
	m.types[name+" asks"] = reflect.TypeFor[asked[I]]()
	m.types[name+" answers"] = reflect.TypeFor[O]()
	m.route(name, reflect.TypeFor[I](), answer)
}

// handler answers another machine. in points to the input of the question.
type handler func(w http.ResponseWriter, r *http.Request, in any) error

// route is the part of handle that needs no type parameters.
func (m *Machines) route(name string, input reflect.Type, answer handler) {
	m.mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
					m.api.Panicked("another node about "+name, v)
				}
				panic(http.ErrAbortHandler)
			}
		}()
		httpserver.Keep(r)
		in := reflect.New(input).Interface()
		q := asked[any]{In: in}
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxText)).Decode(&q); err != nil {
			admin.NewProblem(http.StatusBadRequest, "bad_request", err.Error()).Write(w)
			return
		}
		err := answer(w, r.WithContext(admin.WithCaller(r.Context(), q.By)), in)
		if err == nil || r.Context().Err() != nil {
			return
		}
		p, ok := errors.AsType[*admin.Problem](err)
		if !ok {
			if q.By != nil && q.By.Tenant != "" {
				err = errors.New("an internal error") // the text may name nodes and files
			}
			p = admin.NewProblem(http.StatusInternalServerError, "internal", err.Error())
		}
		p.Write(w)
	})
}

// errLost is the error of a machine that is not connected with this one.
var errLost = errors.New("the node is lost")

// send sends a question to another machine, and returns the body of the answer. An error that the
// other machine has answered is a *admin.Problem.
func send(
	ctx context.Context, m *Machines, to *peer.Peer, name string, in any,
) (io.ReadCloser, error) {
	if !to.Linked {
		return nil, errLost
	}
	text, err := json.Marshal(asked[any]{admin.CallerOf(ctx), in})
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost,
		fmt.Sprintf("http://%d/%s", to.ID, name), bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	a, err := m.client.Do(r)
	if err != nil {
		return nil, err
	}
	if a.StatusCode == http.StatusOK {
		return a.Body, nil
	}
	defer a.Body.Close()
	p := new(admin.Problem)
	if err := json.NewDecoder(a.Body).Decode(p); err != nil {
		return nil, fmt.Errorf("%s: %w", a.Status, err)
	}
	return nil, p
}

// Types returns the types whose JSON the nodes send, by the name of their question or feed. A test
// holds them to the cluster's level.
func (m *Machines) Types() map[string]reflect.Type { return m.types }
