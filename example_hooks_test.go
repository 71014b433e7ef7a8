package unio_test

import (
	"context"
	"crypto/subtle"
	"fmt"
	"net"
	"strings"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// checkPassword checks the password of the program's only user. For any other user name, the
// server goes on to the password file and the other backends of the configuration.
func checkPassword(_ context.Context, c *broker.Client, password []byte) error {
	if c.Username != "ann" {
		return unio.ErrUnknownUser
	}
	if subtle.ConstantTimeCompare(password, []byte("secret")) == 0 {
		return mqtt.BadUserNameOrPassword
	}
	return nil
}

// ownTopics lets clients publish only below their user name.
type ownTopics struct{}

// Authorize implements broker.Authorizer.
func (ownTopics) Authorize(a broker.Access) bool {
	return a.Action != broker.ActionPublish ||
		strings.HasPrefix(string(a.Topic), a.Client.Username+"/")
}

// A server with users, rules and events of the program that embeds it.
func ExampleHooks() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	port := l.Addr().(*net.TCPAddr).Port
	cfg, err := config.Parse("unio.conf", strings.NewReader(
		fmt.Sprintf("listener %d 127.0.0.1\nallow_anonymous false\n", port)))
	if err != nil {
		fmt.Println(err)
		return
	}
	server, err := unio.New(cfg, nil, unio.Hooks{
		Authenticator: broker.AuthenticatorFunc(checkPassword),
		Authorizer:    ownTopics{},
		Events: broker.Events{
			Connected: func(c *broker.Client) { fmt.Println("connected:", c.Username) },
			Refused:   func(c *broker.Client, _ error) { fmt.Println("refused:", c.Username) },
			Denied: func(a broker.Access) {
				fmt.Println("denied:", a.Client.Username, a.Action, string(a.Topic))
			},
		},
	})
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

	client := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + l.Addr().String()).
		SetUsername("ann").SetPassword("secret"))
	client.Connect().Wait()
	client.Publish("ann/light", 1, false, "on").Wait()
	client.Publish("bob/light", 1, false, "on").Wait()
	client.Disconnect(0)
	// Output:
	// connected: ann
	// denied: ann publish bob/light
}
