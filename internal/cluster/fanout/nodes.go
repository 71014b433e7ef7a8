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
	idleTimeout    = httpserver.IdleTimeout / 2 // The client closes first.
	maxConnections = 4096
	sendTimeout    = 10 * time.Second // for one value of a Feed
	maxBodySize    = 64 << 20         // bytes of a request or an answer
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

// noNetwork is the Network of a node without others.
type noNetwork struct{}

func (noNetwork) Peers() []peer.Peer { return nil }

func (noNetwork) Home(string) string { return "" }

func (noNetwork) Ask(context.Context, uint64) (net.Conn, error) { return nil, errLost }

// Nodes sends requests to the other nodes of a cluster, and answers theirs.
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
// only this node. operators carries the operator of a request from the sender's context to the
// receiver's. It may be nil, too.
func New(operators Operators, n Network) *Nodes {
	if n == nil {
		n = noNetwork{}
	}
	if operators == nil {
		operators = noOperators{}
	}
	nodes := &Nodes{Network: n, operators: operators, mux: http.NewServeMux()}
	nodes.types = make(map[string]reflect.Type)
	// The HTTP server has no socket. It accepts the connections that Serve hands to this listener.
	nodes.listener = listener{arrived: make(chan net.Conn), closed: make(chan struct{})}
	// The server's limit for reading a request is longer than Timeout, so the sender gives up
	// first.
	nodes.server = httpserver.New(httpserver.Options{
		Handler: nodes.mux, MaxConnections: maxConnections, Timeout: 2 * Timeout,
	})
	nodes.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			// The host of each URL is the ID of a node.
			id, _, _ := net.SplitHostPort(address)
			node, err := strconv.ParseUint(id, 10, 64)
			if err != nil {
				return nil, err
			}
			return n.Ask(ctx, node)
		},
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: IdleConnections,
		DisableCompression: true,
	}}
	return nodes
}

// Here returns the name of this node. It is empty without a cluster.
func (nodes *Nodes) Here() string {
	for _, p := range nodes.Peers() {
		if p.Here {
			return p.Name
		}
	}
	return ""
}

// Start begins to answer other nodes. Until then they wait.
func (nodes *Nodes) Start() {
	nodes.served.Go(func() { _ = nodes.server.Serve(&nodes.listener) }) // it only ends by Close
}

// Close ends all answers to other nodes, and waits for them.
func (nodes *Nodes) Close() {
	_ = nodes.listener.Close()
	nodes.server.Close()
	nodes.served.Wait()
	nodes.client.CloseIdleConnections()
}

// Serve answers the requests that come on a connection from another node, until it ends.
func (nodes *Nodes) Serve(conn net.Conn) {
	v := &servedConn{Conn: conn, closed: make(chan struct{})}
	select {
	case nodes.listener.arrived <- v:
		<-v.closed
	case <-nodes.listener.closed:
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
	closed chan struct{}
	once   sync.Once
}

// Close implements net.Conn.
func (v *servedConn) Close() error {
	defer v.once.Do(func() { close(v.closed) })
	return v.Conn.Close()
}

// envelope is a request as it travels, with the operator who sends it.
type envelope struct {
	By any `json:"by"`
	In any `json:"in"`
}

// handle registers the handler of a request from another node, and records its types for Types. An
// error of answer before its first write reaches the sender.
func (nodes *Nodes) handle(name string, input, output reflect.Type, answer handler) {
	nodes.types[name+" asks"] = reflect.StructOf([]reflect.StructField{
		{Name: "By", Tag: `json:"by"`, Type: reflect.TypeOf(nodes.operators.NewOperator())},
		{Name: "In", Tag: `json:"in"`, Type: input},
	})
	nodes.types[name+" answers"] = output
	nodes.route(name, input, answer)
}

// handler answers another node. in points to the input of the request.
type handler func(w http.ResponseWriter, r *http.Request, in any) error

// route adds the HTTP handler of a request. That decodes the input and the operator, calls answer
// on behalf of this operator, and sends an error back as a problem, which is an error of the admin
// API with an HTTP status and a code. After a panic it aborts the connection.
func (nodes *Nodes) route(name string, input reflect.Type, answer handler) {
	nodes.mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
					nodes.operators.Panicked("another node about "+name, v)
				}
				panic(http.ErrAbortHandler)
			}
		}()
		httpserver.Keep(r) // At its limit, the server does not close this connection for a new one.
		in := reflect.New(input).Interface()
		// Both fields are pointers, so the decoder fills values of the right types.
		q := envelope{By: nodes.operators.NewOperator(), In: in}
		body := http.MaxBytesReader(w, r.Body, maxBodySize)
		if err := json.NewDecoder(body).Decode(&q); err != nil {
			problem.New(http.StatusBadRequest, "bad_request", err.Error()).Write(w)
			return
		}
		ctx := nodes.operators.WithOperator(r.Context(), q.By)
		err := answer(w, r.WithContext(ctx), in)
		// The answer is written, or the sender has gone.
		if err == nil || r.Context().Err() != nil {
			return
		}
		p, ok := errors.AsType[*problem.Problem](err)
		if !ok {
			// An operator who is confined to a tenant must learn nothing about the cluster.
			if nodes.operators.TenantOf(ctx) != "" {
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
	ctx context.Context, nodes *Nodes, to *peer.Peer, name string, in any,
) (io.ReadCloser, error) {
	if !to.Linked { // A lost node fails at once, instead of after a timeout.
		return nil, errLost
	}
	text, err := json.Marshal(envelope{nodes.operators.OperatorOf(ctx), in})
	if err != nil {
		return nil, err
	}
	// The client's transport takes the host for the ID of a node, and connects through the cluster.
	r, err := http.NewRequestWithContext(ctx, http.MethodPost,
		fmt.Sprintf("http://%d/%s", to.ID, name), bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	response, err := nodes.client.Do(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	p := new(problem.Problem)
	if err := json.NewDecoder(response.Body).Decode(p); err != nil {
		return nil, fmt.Errorf("%s: %w", response.Status, err)
	}
	return nil, p
}

// Types returns the types whose JSON the nodes send, by the name of their request or feed. A test
// holds them to the cluster's level.
func (nodes *Nodes) Types() map[string]reflect.Type { return nodes.types }
