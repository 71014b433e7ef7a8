package broker_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"
	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/broker/mqttws"
)

// webSocketListener is an http.Handler that upgrades requests to WebSocket, and a net.Listener that
// returns the upgraded connections.
type webSocketListener struct {
	addr      net.Addr
	conns     chan net.Conn
	closed    chan struct{}
	closeOnce sync.Once
}

func newWebSocketListener(addr net.Addr) *webSocketListener {
	return &webSocketListener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *webSocketListener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"mqtt"}})
	if err != nil {
		return // Accept has answered the request.
	}
	// The connection outlives this handler, so it must not end with the context of the request.
	conn := websocket.NetConn(context.WithoutCancel(r.Context()), ws, websocket.MessageBinary)
	select {
	case l.conns <- conn:
	case <-l.closed:
		_ = conn.Close()
	}
}

func (l *webSocketListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *webSocketListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return nil
}

func (l *webSocketListener) Addr() net.Addr { return l.addr }

// A port that serves only MQTT over WebSocket.
func Example_webSocketListener() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}

	go func() { _ = b.Serve(mqttws.Listener(l)) }()

	client := paho.NewClient(paho.NewClientOptions().
		AddBroker("ws://" + l.Addr().String()).SetClientID("browser"))
	client.Connect().Wait()
	defer client.Disconnect(0)
	client.Publish("greetings", 1, false, "hello").Wait()
	fmt.Println(b.Clients()[0].ID, "is connected")
	// Output: browser is connected
}

// A web server that serves MQTT over WebSocket at the path /mqtt.
func Example_webSocket() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}

	upgraded := newWebSocketListener(l.Addr())
	go func() { _ = b.Serve(upgraded) }()
	mux := http.NewServeMux()
	mux.Handle("/mqtt", upgraded)
	web := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = web.Serve(l) }()
	defer web.Close()

	client := paho.NewClient(paho.NewClientOptions().
		AddBroker("ws://" + l.Addr().String() + "/mqtt"))
	client.Connect().Wait()
	defer client.Disconnect(0)
	received := make(chan paho.Message, 1)
	client.Subscribe("greetings", 0, func(_ paho.Client, m paho.Message) { received <- m }).Wait()
	client.Publish("greetings", 0, false, "hello over WebSocket")
	fmt.Println(string((<-received).Payload()))
	// Output: hello over WebSocket
}
