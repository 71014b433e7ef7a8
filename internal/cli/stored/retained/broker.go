// Package retained reads and writes the retained messages of any broker, over MQTT.
package retained

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// Options say what to read, and how to log in.
type Options struct {
	Filters []string // empty: all
	CAFile  string
	// Password is called for a user whose password is not in the URL.
	Password func(of string) ([]byte, error)
}

// Broker is a running broker.
type Broker struct {
	filters []string
	dialer  client.Dialer
	login   mqtt.Connect
}

// At returns the broker at a URL. It does not connect yet.
func At(address string, o Options) (*Broker, error) {
	ports := map[string]string{"mqtt": "1883", "mqtts": "8883"}
	u, err := url.Parse(address)
	if err != nil || ports[u.Scheme] == "" || u.Hostname() == "" || u.RequestURI() != "/" {
		return nil, errors.New("expected mqtt://[USER[:PASSWORD]@]HOST[:PORT], or mqtts://")
	}
	for _, f := range o.Filters {
		if err := topic.ValidFilter(f); err != nil {
			return nil, fmt.Errorf("filter %q: %w", f, err)
		}
	}
	b := &Broker{filters: o.Filters}
	b.dialer.Address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme]))
	if u.Scheme == "mqtts" {
		if b.dialer.TLS, err = trusting(o.CAFile, u.Hostname()); err != nil {
			return nil, err
		}
	}
	if u.User != nil {
		password, given := u.User.Password()
		b.login = mqtt.Connect{
			Username: u.User.Username(), HasUsername: true, Password: []byte(password),
			HasPassword: true,
		}
		if !given {
			b.login.Password, err = o.Password(b.login.Username + " at " + u.Host)
		}
	}
	return b, err
}

func trusting(caFile, host string) (*tls.Config, error) {
	if caFile == "" {
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}
	text, err := files.Read(caFile, files.MaxText)
	if err != nil {
		return nil, err
	}
	config, err := certs.Trusting(text)
	if err != nil {
		return nil, err
	}
	certs.AcceptCommonName(config, host, config.RootCAs)
	return config, nil
}

// String returns the host and the port.
func (b *Broker) String() string { return b.dialer.Address }

// connect uses MQTT 5.0 if the broker knows it.
func (b *Broker) connect(ctx context.Context, got func(*mqtt.Publish)) (*client.Client, error) {
	o := client.Options{Connect: b.login, OnPublish: got}
	o.Connect.ClientID = "unio-migrate-" + rand.Text()[:8]
	o.Connect.CleanStart, o.Connect.KeepAlive = true, 30
	o.Connect.Properties.SetReceiveMaximum(math.MaxUint16) // or Mosquitto queues, and drops
	var failed error
	for _, o.Connect.Version = range []mqtt.Version{mqtt.V5, mqtt.V311} {
		conn, err := b.dialer.Dial(ctx)
		if err != nil {
			return nil, err
		}
		c, err := client.Connect(ctx, conn, o)
		if err == nil {
			return c, nil
		}
		failed = err
	}
	return nil, fmt.Errorf("%s: %w", b, failed)
}
