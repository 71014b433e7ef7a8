// Package thingstest runs the registry, jobs and logins of things on a broker in memory, in virtual
// time and without the rest of a server. Tests call the operations under AWS's names, with JSON.
package thingstest

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// Site is a single broker with the services of things. Its methods fail the test on an error.
type Site struct {
	*testing.T
	Call     iot.Call
	Shards   *shard.Service
	Registry *registry.Registry
	Jobs     *jobs.Jobs
	Logins   *login.Logins

	broker    *broker.Broker
	variables []string // pairs of a name in scripts and its value
}

// Run runs a parallel subtest with a Site of its own, in a synctest bubble.
func Run(t *testing.T, name string, test func(*Site)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := &Site{T: t, Call: iot.Call{Context: t.Context()}, broker: broker.Make()}
			defer s.start()()
			test(s)
		})
	})
}

func (s *Site) start() (stop func()) {
	machines := fanout.New(nil, nil)
	values := sharded.New(s.broker, machines)
	s.Shards = shard.New(slog.New(slog.DiscardHandler), s.broker, values)
	s.Registry = registry.New(s.Shards, new(keyring.Ring))
	s.Jobs = jobs.New(s.Shards, s.Registry)
	s.Logins = login.New(s.broker, s.Shards, s.Registry, machines)
	authenticator := auth.New(auth.Options{
		Listener: auth.Listener{Chain: []auth.Backend{s.Logins, new(anyUser)}}, Policies: s.Logins,
	})
	s.Check(s.broker.Start(broker.Options{
		Authenticator: authenticator, Authorizer: s.Logins, Events: s.Logins.Events(),
	}))
	s.Shards.Start(broker.NewService("things", nil), nil)
	ctx, cancel := context.WithCancel(s.Context())
	var reloading sync.WaitGroup
	reloading.Go(func() { s.Logins.Run(ctx) })
	return func() {
		cancel()
		reloading.Wait()
		s.Shards.Close()
		s.Check(s.broker.Shutdown(s.Context()))
	}
}

// anyUser is the listener's other login. It accepts each client that has a password.
type anyUser struct{}

func (*anyUser) Name() string { return "any" }

func (*anyUser) Check(_ context.Context, r *auth.Request) (auth.Answer, error) {
	if r.Password == nil {
		return auth.Unknown("it has no password"), nil
	}
	return auth.Answer{Verdict: auth.Allow}, nil
}

// Check ends the test if there is an error.
func (s *Site) Check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Wait advances the virtual time, and lets the work that is due by then finish.
func (s *Site) Wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// NewCertificate returns a self-signed certificate that is valid between two distances from now.
func (s *Site) NewCertificate(from, until time.Duration) *x509.Certificate {
	s.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		Subject:   pkix.Name{CommonName: "device"},
		NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until),
	}, nil, nil)
	s.Check(err)
	return pair.Cert
}

// Register registers a certificate, and returns its id. In scripts that id is then $CERT.
func (s *Site) Register(cert *x509.Certificate, status string) string {
	s.Helper()
	_, err := s.Registry.Register(s.Call, cert, status, "")
	s.Check(err)
	id := certs.Fingerprint(cert)
	s.Define("$CERT", id)
	return id
}

// Connect connects a client of MQTT 5. certificate is the id of the one that it has shown, and user
// is a name that it proves by a password. Either may be empty.
func (s *Site) Connect(clientID, certificate, user string) (*servertest.Client, mqtt.ReasonCode) {
	s.Helper()
	listener := memnet.Listen()
	o := broker.ListenerOptions{Identify: func(net.Conn) (*broker.Transport, error) {
		return &broker.Transport{Offer: &broker.Offer{Certificate: certificate}}, nil
	}}
	go func() { _ = s.broker.ServeListener(listener, o) }() // it ends with the broker
	conn, err := listener.Dial()
	s.Check(err)
	p := mqtt.Connect{Version: mqtt.V5, ClientID: clientID, CleanStart: true}
	if user != "" {
		p.Username, p.HasUsername, p.Password, p.HasPassword = user, true, []byte("secret"), true
	}
	c := servertest.NewClient(s.T, conn, p.Version)
	return c, c.Connect(p).Reason
}
