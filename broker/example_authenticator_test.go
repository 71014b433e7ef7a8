package broker_test

import (
	"context"
	"crypto/subtle"
	"fmt"
	"net"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// A broker that checks passwords. The function may block, for example to query a database.
func ExampleAuthenticatorFunc() {
	passwords := map[string]string{"ann": "secret"}
	login := func(_ context.Context, c *broker.Client, password []byte) error {
		want, known := passwords[c.Username]
		if !known || subtle.ConstantTimeCompare([]byte(want), password) == 0 {
			return mqtt.BadUserNameOrPassword
		}
		c.LoggedIn = true
		return nil
	}
	b, err := broker.New(broker.Options{Authenticator: broker.AuthenticatorFunc(login)})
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
	go func() { _ = b.Serve(l) }()

	for _, password := range []string{"wrong", "secret"} {
		client := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + l.Addr().String()).
			SetProtocolVersion(4).SetUsername("ann").SetPassword(password))
		connected := client.Connect()
		connected.Wait()
		fmt.Println(password, connected.Error())
		client.Disconnect(0)
	}
	// Output:
	// wrong bad user name or password
	// secret <nil>
}
