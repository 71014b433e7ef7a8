// Package fanout carries requests between the nodes of a cluster.
//
// A [Request] is a function that every node has. It is about what this one node knows, such as the
// clients that it serves. The sender gets the answers of all nodes, or that of the node that is
// concerned:
//
//	clients := fanout.Add(nodes, "clients", s.clients)
//	answers, err := clients.Send(ctx, query, "")      // to all nodes
//	client, from, err := client.Find(ctx, id, "none") // to the one that has the client
//	page, err := read.SendToOwner(ctx, key, span)     // to the owner of a shard
//
// A [Feed] is a request whose answer goes on, such as what happens.
//
// The node that an operator uses checks what the operator may do. The others get the name and the
// scopes with each request, and believe them. Requests and answers are JSON over HTTP, on
// connections of the cluster.
//
// A node that is lost, or that takes longer than [Timeout], is named in the answer, and the others
// are heard. Without a cluster a request is a call of the function, and nothing else.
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

	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/problem"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Timeout is how long another node may take to answer.
const Timeout = 5 * time.Second

// IdleConnections is how many connections to each node stay open between requests.
const IdleConnections = 16

// The limits of the connections between nodes.
const (
	idleTime       = httpserver.IdleTimeout / 2 // the one who asks closes first
	maxConnections = 4096
	sendTime       = 10 * time.Second // for one value of a Feed
	maxText        = 64 << 20         // bytes of a request or an answer
)

// Network connects the nodes. A cluster.Part is one.
type Network interface {
	// Peers returns all nodes. Without a cluster there are none.
	Peers() []peer.Peer
	// Home returns the name of the node that owns the shard of a key. It is empty if none does.
	Home(key string) string
	// Ask connects to a node, where Nodes.Serve gets the connection.
	Ask(ctx context.Context, node uint64) (net.Conn, error)
}

// alone is the Network of a node without others.
type alone struct{}

func (alone) Peers() []peer.Peer { return nil }

func (alone) Home(string) string { return "" }

func (alone) Ask(context.Context, uint64) (net.Conn, error) { return nil, errLost }

// Nodes are the nodes with this broker, for operators.
type Nodes struct {
	Network
	operators Operators
	mux       *http.ServeMux
	client    *http.Client
	types     map[string]reflect.Type
	server    *httpserver.Server
	listener  listener
	served    sync.WaitGroup
}

// New returns Nodes without requests. Add all of them before Start. With a nil Network there is
// only this node. operators may be nil, too.
func New(operators Operators, n Network) *Nodes {
	if n == nil {
		n = alone{}
	}
	if operators == nil {
		operators = noOperators{}
	}
	m := &Nodes{Network: n, operators: operators, mux: http.NewServeMux()}
	m.types = make(map[string]reflect.Type)
	m.listener = listener{arrived: make(chan net.Conn), closed: make(chan struct{})}
	m.server = httpserver.New(httpserver.Options{
		Handler: m.mux, MaxConnections: maxConnections, Timeout: 2 * Timeout,
	})
	m.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			id, _, _ := net.SplitHostPort(address)
			node, err := strconv.ParseUint(id, 10, 64)
			if err != nil {
				return nil, err
			}
			return n.Ask(ctx, node)
		},
		IdleConnTimeout: idleTime, MaxIdleConnsPerHost: IdleConnections, DisableCompression: true,
	}}
	return m
}

// Here returns the name of this node. It is empty without a cluster.
func (m *Nodes) Here() string {
	for _, p := range m.Peers() {
		if p.Here {
			return p.Name
		}
	}
	return ""
}

// Start begins to answer other nodes. Until then they wait.
func (m *Nodes) Start() {
	m.served.Go(func() { _ = m.server.Serve(&m.listener) }) // it only ends by Close
}

// Close ends all answers to other nodes, and waits for them.
func (m *Nodes) Close() {
	_ = m.listener.Close()
	m.server.Close()
	m.served.Wait()
	m.client.CloseIdleConnections()
}

// Serve answers the requests that come on a connection from another node, until it ends.
func (m *Nodes) Serve(conn net.Conn) {
	v := &servedConn{Conn: conn, over: make(chan struct{})}
	select {
	case m.listener.arrived <- v:
		<-v.over
	case <-m.listener.closed:
	}
}

// listener is a listener for connections that the cluster has accepted.
type listener struct {
	arrived chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Accept implements net.Listener.
func (d *listener) Accept() (net.Conn, error) {
	select {
	case c := <-d.arrived:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (d *listener) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// Addr implements net.Listener.
func (*listener) Addr() net.Addr { return &net.TCPAddr{} }

// servedConn is a connection whose end Serve awaits.
type servedConn struct {
	net.Conn
	over chan struct{}
	once sync.Once
}

// Close implements net.Conn.
func (v *servedConn) Close() error {
	defer v.once.Do(func() { close(v.over) })
	return v.Conn.Close()
}

// envelope is a request as it travels, with the operator who sends it.
type envelope struct {
	By any `json:"by"`
	In any `json:"in"`
}

// handle adds the handler of a request from another node. An error of answer before its first
// write reaches the sender.
func (m *Nodes) handle(name string, input, output reflect.Type, answer handler) {
	m.types[name+" asks"] = reflect.StructOf([]reflect.StructField{
		{Name: "By", Tag: `json:"by"`, Type: reflect.TypeOf(m.operators.NewOperator())},
		{Name: "In", Tag: `json:"in"`, Type: input},
	})
	m.types[name+" answers"] = output
	m.route(name, input, answer)
}

// handler answers another node. in points to the input of the request.
type handler func(w http.ResponseWriter, r *http.Request, in any) error

// route adds the HTTP handler that decodes a request, and turns an error into a problem.
func (m *Nodes) route(name string, input reflect.Type, answer handler) {
	m.mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
					m.operators.Panicked("another node about "+name, v)
				}
				panic(http.ErrAbortHandler)
			}
		}()
		httpserver.Keep(r)
		in := reflect.New(input).Interface()
		q := envelope{By: m.operators.NewOperator(), In: in}
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxText)).Decode(&q); err != nil {
			problem.New(http.StatusBadRequest, "bad_request", err.Error()).Write(w)
			return
		}
		ctx := m.operators.WithOperator(r.Context(), q.By)
		err := answer(w, r.WithContext(ctx), in)
		if err == nil || r.Context().Err() != nil {
			return
		}
		p, ok := errors.AsType[*problem.Problem](err)
		if !ok {
			if m.operators.TenantOf(ctx) != "" {
				err = errors.New("an internal error") // the text may name nodes and files
			}
			p = problem.New(http.StatusInternalServerError, "internal", err.Error())
		}
		p.Write(w)
	})
}

// errLost is the error of a node that is not connected with this one.
var errLost = errors.New("the node is lost")

// send sends a request to another node, and returns the body of the answer. An error that the
// other node has answered is a *problem.Problem.
func send(
	ctx context.Context, m *Nodes, to *peer.Peer, name string, in any,
) (io.ReadCloser, error) {
	if !to.Linked {
		return nil, errLost
	}
	text, err := json.Marshal(envelope{m.operators.OperatorOf(ctx), in})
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
	p := new(problem.Problem)
	if err := json.NewDecoder(a.Body).Decode(p); err != nil {
		return nil, fmt.Errorf("%s: %w", a.Status, err)
	}
	return nil, p
}

// Types returns the types whose JSON the nodes send, by the name of their request or feed. A test
// holds them to the cluster's level.
func (m *Nodes) Types() map[string]reflect.Type { return m.types }
