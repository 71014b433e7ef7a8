package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/transport/psk"
	"github.com/uniomq/unio/mqtt"
)

// The scenarios.
const (
	OneToOne  = "one-to-one" // each publisher has one subscriber
	FanOut    = "fan-out"    // every subscriber receives every message; few publishers
	FanIn     = "fan-in"     // like fan-out, but with many publishers
	Shared    = "shared"     // subscribers form one shared group
	Wildcards = "wildcards"  // a large table of filters; each message matches one
	Retained  = "retained"   // retained messages are stored, and then sent to subscribers
	Offline   = "offline"    // messages are queued for offline clients, which then connect again
	Connect   = "connect"    // connect and disconnect, again and again
	Idle      = "idle"       // connections that do nothing
	Slow      = "slow"       // subscribers that do not read
	Reconnect = "reconnect"  // clients with stored sessions all connect again at the same time
)

// Scenarios returns the names of all scenarios, in the order of the documentation.
func Scenarios() []string {
	return []string{
		OneToOne, FanOut, FanIn, Shared, Wildcards, Retained, Offline, Connect, Idle, Slow,
		Reconnect,
	}
}

// The mixes of filters for the scenario wildcards.
const (
	MixExact = "exact"
	MixPlus  = "plus"
	MixHash  = "hash"
	MixMixed = "mixed" // half exact, a quarter with +, a quarter with #
)

// Defaults and limits.
const (
	DefaultSize     = 64
	DefaultWindow   = 20
	DefaultFor      = 10 * time.Second
	DefaultWarmUp   = time.Second
	DefaultPatience = 10 * time.Second
	DefaultTimeout  = 30 * time.Second // as in the Paho clients and MQTT.js
	// for the scenarios retained and offline, which run for a number of messages and not for a time
	DefaultMessages = 100_000

	maxKeepAlive = 65_535  // seconds
	maxWindow    = 65_535  // the number of packet identifiers
	maxSize      = 1 << 27 // half of the largest packet, so that the topic has room
	maxClients   = 10_000_000
	maxFilters   = 10_000_000 // the number in a topic has seven digits
)

// Options are the options of a run. The zero value of a field stands for its default, unless the
// field's comment says otherwise.
type Options struct {
	Scenario string
	// Broker is HOST:PORT, or a URL with the scheme mqtt, mqtts, ws or wss. The default ports are
	// 1883, 8883, 80 and 443.
	Broker string
	// SubscriberBroker is where subscribers connect, as Broker. Empty: to Broker
	SubscriberBroker string
	// for mqtts and wss; nil: trust the system's certificate authorities
	TLS *tls.Config
	// resume TLS sessions
	Resume bool
	// for mqtts and wss with a pre-shared key instead of certificates; nil: none
	PSK                *psk.ClientConfig
	Username, Password string
	// Numbered appends the number of each client, from 0, to Username and Password. It is for idle
	// and reconnect.
	Numbered bool
	// Run is the prefix of the client ids and topics. Empty: a random one
	Run string
	// KeepAlive is the Keep Alive of CONNECT in seconds; 0: none. Clients do not send PINGREQ to
	// keep to it, so it must be longer than the run.
	KeepAlive int
	Bind      []string // local addresses, used in turn
	Version   mqtt.Version

	QoS int
	// size of a payload in bytes; 0 stands for the default, so an empty payload is not possible
	Size   int
	Window int // messages that a publisher has in flight
	// Rate is the number of messages per second of all publishers together, or the number of
	// connections per second. 0: as fast as possible.
	Rate float64
	// how many messages to publish, or connections to open; 0: For limits the run
	Messages int
	For      time.Duration // how long to measure
	WarmUp   time.Duration // how long to send traffic before the measurement; negative: no warm-up
	Patience time.Duration // the run ends if nothing happens for this time
	// how long to wait after subscribing, storing or queueing, before the broker's memory is
	// measured
	Settle time.Duration
	Stored bool // the broker keeps the subscribers' sessions after their connections have ended
	// Timeout is how long one attempt to connect may take in the scenario reconnect.
	Timeout time.Duration
	// OwnTopics gives each publisher of fan-out, fan-in and shared a topic of its own.
	OwnTopics bool

	Pairs       int // for one-to-one and offline
	Publishers  int
	Subscribers int
	Connections int // for idle and reconnect; for connect: how many at a time
	Filters     int // for wildcards
	Mix         string

	PID int // process id of the broker on this machine; 0: do not measure its CPU time and memory
	// OtherPIDs are the other nodes of its cluster. Their CPU time and memory count too.
	OtherPIDs []int
}

// OptionError is the error for wrong Options.
type OptionError struct{ Err error }

// Error returns the cause.
func (e *OptionError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *OptionError) Unwrap() error { return e.Err }

// need holds the defaults of a scenario for the options that are counts. 0 means that the scenario
// does not have the option.
type need struct{ pairs, publishers, subscribers, connections, filters, window int }

func needs(scenario string) (need, bool) {
	n, ok := map[string]need{
		OneToOne:  {pairs: 100, window: DefaultWindow},
		FanOut:    {publishers: 1, subscribers: 1000, window: DefaultWindow},
		FanIn:     {publishers: 1000, subscribers: 1, window: 1},
		Shared:    {publishers: 1000, subscribers: 10, window: 1},
		Wildcards: {publishers: 10, subscribers: 10, filters: 100_000, window: DefaultWindow},
		Retained:  {publishers: 1, subscribers: 1, window: DefaultWindow},
		Offline:   {pairs: 10, window: DefaultWindow},
		Connect:   {connections: 50},
		Idle:      {connections: 1000},
		Reconnect: {connections: 1000},
		Slow:      {publishers: 1, subscribers: 1, window: DefaultWindow},
	}[scenario]
	return n, ok
}

// complete sets the defaults, and returns an error if the options are wrong.
func (o *Options) complete() error {
	n, ok := needs(o.Scenario)
	if !ok {
		return fmt.Errorf("scenario %q: expected %s", o.Scenario, strings.Join(Scenarios(), ", "))
	}
	for _, c := range []struct {
		name  string
		value *int
		def   int
	}{
		{"pairs", &o.Pairs, n.pairs},
		{"publishers", &o.Publishers, n.publishers},
		{"subscribers", &o.Subscribers, n.subscribers},
		{"connections", &o.Connections, n.connections},
		{"filters", &o.Filters, n.filters},
		{"window", &o.Window, n.window},
	} {
		switch {
		case *c.value < 0 || *c.value > maxClients:
			return fmt.Errorf("%s %d: expected 1 to %d", c.name, *c.value, maxClients)
		case *c.value != 0 && c.def == 0:
			return fmt.Errorf("scenario %s has no %s", o.Scenario, c.name)
		case *c.value == 0:
			*c.value = c.def
		}
	}
	if o.Scenario == Wildcards && o.Mix == "" {
		o.Mix = MixMixed
	}
	o.fill()
	if err := o.check(); err != nil {
		return err
	}
	return o.checkClients()
}

func (o *Options) fill() {
	if o.Version == 0 {
		o.Version = mqtt.V311
	}
	if o.Size == 0 {
		o.Size = DefaultSize
	}
	if o.Patience == 0 {
		o.Patience = DefaultPatience
	}
	if o.WarmUp == 0 {
		o.WarmUp = DefaultWarmUp
	}
	if o.counts() && o.Messages == 0 {
		o.Messages = DefaultMessages
	}
	if o.Scenario == Reconnect && o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Messages == 0 && o.For == 0 && o.Scenario != Idle && o.Scenario != Reconnect {
		o.For = DefaultFor
	}
}

// counts reports whether the scenario always runs for a number of messages, and not for a time.
func (o *Options) counts() bool { return o.Scenario == Retained || o.Scenario == Offline }

func (o *Options) check() error {
	switch {
	case o.Version != mqtt.V311 && o.Version != mqtt.V5:
		return fmt.Errorf("MQTT version %v: expected 3.1.1 or 5.0", o.Version)
	case o.QoS < 0 || o.QoS > 2:
		return fmt.Errorf("QoS %d: expected 0, 1 or 2", o.QoS)
	case o.Size < 1 || o.Size > maxSize:
		return fmt.Errorf("payload of %d bytes: expected 1 to %d", o.Size, maxSize)
	case o.Window > maxWindow:
		return fmt.Errorf("window %d: expected 1 to %d", o.Window, maxWindow)
	case o.Rate < 0:
		return fmt.Errorf("rate %v: expected messages per second", o.Rate)
	case o.Messages < 0 || o.For < 0 || o.Patience < 0 || o.Settle < 0 || o.Timeout < 0:
		return errors.New("a count or a duration is negative")
	case o.counts() && o.For > 0:
		return fmt.Errorf("scenario %s takes a number of messages, not a duration", o.Scenario)
	case o.Messages > 0 && o.For > 0:
		return errors.New("expected a number of messages or a duration, not both")
	case o.counts() && o.Rate > 0:
		return fmt.Errorf("scenario %s runs flat out: it takes no rate", o.Scenario)
	case o.Scenario == Idle && o.Messages > 0:
		return errors.New("scenario idle publishes nothing: it takes a duration, not a number of " +
			"messages")
	case o.Scenario == Offline && o.QoS == 0:
		return errors.New("scenario offline needs QoS 1 or 2: brokers need not queue QoS 0")
	case o.Filters > maxFilters || o.counts() && o.Messages > maxFilters:
		return fmt.Errorf("expected at most %d topics", maxFilters)
	case o.Scenario == Wildcards &&
		!slices.Contains([]string{MixExact, MixPlus, MixHash, MixMixed}, o.Mix):
		return fmt.Errorf("mix %q: expected exact, plus, hash or mixed", o.Mix)
	case o.Scenario != Wildcards && o.Mix != "":
		return fmt.Errorf("scenario %s has no mix of filters", o.Scenario)
	case o.Size < stampSize && !o.onePublisherEach():
		return fmt.Errorf(
			"payload of %d bytes: expected %d or more, to tell several publishers' messages apart",
			o.Size, stampSize)
	}
	return nil
}

// checkClients checks the options that say who the clients are, and how they connect.
func (o *Options) checkClients() error {
	isStorm := o.Scenario == Reconnect
	switch {
	case isStorm && o.Run == "":
		return errors.New("scenario reconnect needs --run: the name of an earlier run of idle " +
			"with --stored")
	case isStorm && (o.Messages > 0 || o.For > 0 || o.Rate > 0):
		return errors.New("scenario reconnect connects all clients at once: it takes no rate, " +
			"duration or number of messages")
	case !isStorm && o.Timeout > 0:
		return fmt.Errorf("scenario %s has no timeout: only reconnect has one", o.Scenario)
	case strings.ContainsAny(o.Run, "/+#$"):
		return fmt.Errorf("run %q: expected a name without /, +, # and $", o.Run)
	case o.Numbered && !isStorm && o.Scenario != Idle:
		return fmt.Errorf("scenario %s has no numbered users: only idle and reconnect have them",
			o.Scenario)
	case o.Numbered && o.Username == "":
		return errors.New("numbered users need a user name to append the numbers to")
	case o.OwnTopics && !slices.Contains([]string{FanOut, FanIn, Shared}, o.Scenario):
		return fmt.Errorf("scenario %s has no choice of topics: only fan-out, fan-in and shared "+
			"have one", o.Scenario)
	case o.KeepAlive < 0 || o.KeepAlive > maxKeepAlive:
		return fmt.Errorf("keep alive %d: expected 0 to %d seconds", o.KeepAlive, maxKeepAlive)
	case o.KeepAlive > 0 && time.Duration(o.KeepAlive)*time.Second <= o.For:
		return fmt.Errorf("keep alive %d: expected more seconds than the run takes, because its "+
			"clients send no PINGREQ", o.KeepAlive)
	}
	return nil
}

// onePublisherEach reports whether each subscriber receives the messages of only one publisher.
func (o *Options) onePublisherEach() bool {
	switch o.Scenario {
	case OneToOne, Connect, Idle, Slow, Reconnect:
		return true
	case FanOut, FanIn:
		return o.Publishers == 1
	}
	return false
}
