// Command sessions measures how much time a message needs, while the number of connected clients
// grows to a million. Each client has its own subscription. The clients are in memory, without
// sockets, because no system allows so many sockets for one address. So the command measures only
// the broker's own work. It also measures how long an operator waits for a list of them.
//
//	go run ./bench/sessions [-max 1000000] [-messages 200000] [-tls]
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func main() {
	most := flag.Int("max", 1_000_000,
		"measure with 1000 clients, 10,000, and so on up to this many")
	messages := flag.Int("messages", 200_000,
		"that are published at each step, each for one client")
	secure := flag.Bool("tls", false, "use TLS; a connect then includes both sides of a handshake")
	flag.Parse()
	if err := run(*most, *messages, *secure); err != nil {
		fmt.Fprintln(os.Stderr, "sessions:", err)
		os.Exit(1)
	}
}

func run(most, messages int, secure bool) error {
	b, err := broker.New(broker.Options{})
	if err != nil {
		return err
	}
	l := &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	operator, err := newOperator(b)
	if err != nil {
		return err
	}
	defer operator.stop()
	var pages []string
	f := &fleet{listener: l, base: heap()}
	if secure {
		if f.tls, err = newTLS(); err != nil {
			return err
		}
	}
	fmt.Println("| clients | bytes each | connect and subscribe, us | message, us | ping, us | " +
		"reconnect of all, us |\n|--:|--:|--:|--:|--:|--:|")
	for n := 1000; n <= most; n *= 10 {
		if err := f.measure(n, messages); err != nil {
			return err
		}
		row, err := operator.measure(n)
		if err != nil {
			return err
		}
		pages = append(pages, row)
	}
	fmt.Println("\nPages of 100 rows in the list of clients, median / slowest of 20, in ms:\n\n" +
		"| clients | first page | row 9,900 | substring | by rate |\n|--:|--:|--:|--:|--:|")
	fmt.Println(strings.Join(pages, "\n"))
	if err := b.Shutdown(context.Background()); err != nil {
		return err
	}
	if err := <-served; !errors.Is(err, broker.ErrClosed) {
		return err
	}
	return nil
}

// fleet is the clients.
type fleet struct {
	listener *listener
	tls      *tls.Config // nil: none
	base     uint64      // the memory without clients
	clients  []*client
	packets  counter
	err      error // the first one
}

// measure lets the fleet grow to n clients, and prints a row.
func (f *fleet) measure(n, messages int) error {
	have := len(f.clients)
	f.clients = append(f.clients, make([]*client, n-have)...)
	connect := f.time(n-have, 2, func(i int) { f.connect(have + i) })
	used := heap() - f.base
	pub := publisher(n, messages)
	message := f.time(1, 1+messages, func(int) { f.dial(pub) }) / float64(messages)
	_ = pub.Close()
	ping := f.time(n, 1, func(i int) { f.clients[i].wake <- true })
	again := f.time(n, 2, f.connect) // each takes over its old connection
	if f.err == nil {
		fmt.Printf("| %d | %d | %.1f | %.2f | %.1f | %.1f |\n",
			n, used/uint64(n), connect, message, ping, again)
	}
	return f.err
}

// maxBehind is how many steps may wait for their answers, like the backlog of a listener.
const maxBehind = 4096

// time runs n steps, each of which makes the broker send so many packets. It returns the
// microseconds per step.
func (f *fleet) time(n, packets int, step func(i int)) float64 {
	started, before := time.Now(), f.packets.n.Load()
	for i := 0; i < n && f.err == nil; i++ {
		if f.err = f.packets.await(before + int64((i-maxBehind)*packets)); f.err == nil {
			step(i)
		}
	}
	if f.err == nil {
		f.err = f.packets.await(before + int64(n*packets))
	}
	return float64(time.Since(started).Microseconds()) / float64(n)
}

func (f *fleet) connect(i int) {
	f.clients[i] = newClient(hello(fmt.Sprint("c", i), fmt.Sprint("clients/", i)))
	f.dial(f.clients[i])
}

func (f *fleet) dial(c *client) {
	nc := net.Conn(c)
	if f.tls != nil {
		nc, f.err = c.secure(f.tls)
	}
	f.listener.conns <- counted{nc, &f.packets}
}

// hello returns the packets that a client sends: CONNECT and, if filter is not empty, SUBSCRIBE.
func hello(id, filter string) []byte {
	p := (&mqtt.Connect{
		Version: mqtt.V311, CleanStart: true, ClientID: id, KeepAlive: 3600,
	}).Append(nil, mqtt.V311)
	if filter == "" {
		return p
	}
	return (&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}},
	}).Append(p, mqtt.V311)
}

// publisher returns a client that publishes messages. Each message goes to a randomly chosen
// client.
func publisher(clients, messages int) *client {
	all := hello("publisher", "")
	payload := make([]byte, 64)
	for range messages {
		all = (&mqtt.Publish{
			Topic: fmt.Append(nil, "clients/", rand.IntN(clients)), Payload: payload,
		}).Append(all, mqtt.V311)
	}
	return newClient(all)
}

// counter counts the packets that the broker writes. Each write has one or more whole packets.
type counter struct{ n atomic.Int64 }

func (c *counter) await(n int64) error {
	for end := time.Now().Add(10 * time.Minute); c.n.Load() < n; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("%d packets of %d came", c.n.Load(), n)
		}
	}
	return nil
}

func heap() uint64 {
	debug.FreeOSMemory()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse + m.StackInuse
}
