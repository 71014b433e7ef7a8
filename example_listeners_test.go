package unio_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/store"
)

// A server with a WebSocket listener on a socket that the program has opened. The program publishes
// a message through the server's broker, and a client receives it.
func ExampleServer_Start() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	text := fmt.Sprintf(`
listener %d 127.0.0.1
protocol websockets
allow_anonymous true
`, l.Addr().(*net.TCPAddr).Port)

	cfg, err := config.Parse("unio.conf", strings.NewReader(text))
	if err != nil {
		fmt.Println(err)
		return
	}
	server, err := unio.New(cfg, slog.Default())
	if err != nil {
		fmt.Println(err)
		return
	}
	server.Sockets = []net.Listener{l} // otherwise the server opens the port itself
	if err := server.Start(); err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = server.Shutdown(context.Background()) }()

	greeting := &store.Message{Topic: "greetings", Payload: []byte("hello"), Retain: true}
	if err := server.Broker().Publish(greeting); err != nil {
		fmt.Println(err)
		return
	}

	client := paho.NewClient(paho.NewClientOptions().AddBroker("ws://" + l.Addr().String()))
	client.Connect().Wait()
	defer client.Disconnect(0)
	received := make(chan paho.Message, 1)
	client.Subscribe("greetings", 0, func(_ paho.Client, m paho.Message) { received <- m })
	fmt.Println(string((<-received).Payload()))
	// Output: hello
}
