// Package plan describes a simulation completely: the servers, the clients, and all that happens.
//
// Generate draws a Plan from a seed. The Plan does not depend on the generator afterwards, so one
// that has failed can be shrunk, saved as text and replayed by later versions of the simulator.
package plan

import (
	"slices"
	"strings"
	"time"
)

// Plan is one simulation.
type Plan struct {
	// Seed decides what the plan leaves open: the order of goroutines, the delay of each packet and
	// sync, and the node to which a client reconnects.
	Seed    uint64   `json:"seed"`
	Length  Duration `json:"length"` // No step begins later.
	Setup   Setup    `json:"setup"`
	Objects []Object `json:"objects,omitempty"`
	Clients []Client `json:"clients"`
	Steps   []Step   `json:"steps"` // They are sorted by time.

	Logins       []Login  `json:"logins,omitempty"`
	LoginChanges []Change `json:"login_changes,omitempty"` // They are sorted by time.
}

// Setup has the servers and their configuration.
type Setup struct {
	// Sites has the number of nodes of each site. A site is one broker, or one cluster. The nodes
	// are numbered through all sites, and the next number is that of a node that may join site 0.
	Sites       []int `json:"sites"`
	Secret      bool  `json:"secret,omitempty"`      // The nodes of a cluster use TLS.
	Partitioned bool  `json:"partitioned,omitempty"` // A cluster divides its retained messages.
	// Level is the highest cluster level that the nodes know until their Upgrade, or 0 for the
	// newest one.
	Level       int      `json:"level,omitempty"`
	Latency     Duration `json:"latency"`
	SyncTime    Duration `json:"sync_time,omitempty"`
	WebhookTime Duration `json:"webhook_time,omitempty"` // The webhook needs it for each request.
	// Preemption is the longest time for which a goroutine of a server is held up at a lock.
	Preemption Duration `json:"preemption,omitempty"`
	// SmallSizes is the seed from which the servers get small windows, batches and logs. With 0
	// they have their usual ones.
	SmallSizes uint64 `json:"small_sizes,omitempty"`
	// RollCall publishes on each topic once all faults are over.
	RollCall bool `json:"roll_call,omitempty"`

	// Floor is how many messages the queues of sessions, bridges and flows keep without room, and
	// QueueMemory is the room of those in memory, in bytes. They are no options, but scale the
	// defaults down to a short run. With 0 the servers have their usual ones.
	Floor       int `json:"floor,omitempty"`
	QueueMemory int `json:"queue_memory,omitempty"`

	// The configuration has a line for each of these limits that is not 0.
	MaxQueued   int  `json:"max_queued,omitempty"`
	MaxInflight int  `json:"max_inflight,omitempty"`
	DropOldest  bool `json:"drop_oldest,omitempty"`

	Delayed  bool `json:"delayed,omitempty"`
	Presence bool `json:"presence,omitempty"`
	Shadows  bool `json:"shadows,omitempty"`
	Tenants  bool `json:"tenants,omitempty"`

	// Bridge has the topic lines of a bridge from site 0 to site 1.
	Bridge   []BridgeLine `json:"bridge,omitempty"`
	BridgeV5 bool         `json:"bridge_v5,omitempty"`
	// BridgeDefaults leaves the version out of the configuration, and each QoS that no prefix
	// follows. It needs BridgeV5, and QoS 1 on each line.
	BridgeDefaults bool `json:"bridge_defaults,omitempty"`
}

// Nodes returns the number of nodes with which the sites begin.
func (s *Setup) Nodes() (n int) {
	for _, size := range s.Sites {
		n += size
	}
	return n
}

// SiteOf returns the site of a node.
func (s *Setup) SiteOf(node int) int {
	if node >= s.Sites[0] && node < s.Nodes() {
		return 1
	}
	return 0
}

// IsCluster reports whether a site has several nodes.
func (s *Setup) IsCluster(site int) bool { return s.Sites[site] > 1 }

// BridgeLine is a topic line.
type BridgeLine struct {
	Pattern      string `json:"pattern"`
	Direction    string `json:"direction"` // It is out, in or both.
	QoS          byte   `json:"qos"`
	LocalPrefix  string `json:"local_prefix,omitempty"`
	RemotePrefix string `json:"remote_prefix,omitempty"`
}

// Prefixes returns the prefix at each site.
func (l BridgeLine) Prefixes() [2]string { return [...]string{l.LocalPrefix, l.RemotePrefix} }

// Leaves reports whether the line takes messages from a site to the other one.
func (l BridgeLine) Leaves(site int) bool { return l.Direction != [...]string{"in", "out"}[site] }

// Space is the part of the topic tree that a client sees.
type Space string

// The spaces. Only the noisy tenant has a rate limit.
const (
	Host        Space = ""
	Mounted     Space = "mounted"
	QuietTenant Space = "quiet"
	NoisyTenant Space = "noisy"
)

// Spaces has all spaces, in the order of their listeners.
var Spaces = []Space{Host, Mounted, QuietTenant, NoisyTenant}

// IsTenant reports whether the space is that of a tenant with the same name.
func (s Space) IsTenant() bool { return s == QuietTenant || s == NoisyTenant }

// Prefix returns what the broker puts before the topics of the space.
func (s Space) Prefix() string {
	switch {
	case s.IsTenant():
		return "$tenant/" + string(s) + "/"
	case s == Mounted:
		return "mounted/"
	}
	return ""
}

// Kind says what an Object is.
type Kind string

// The kinds of objects.
const (
	Stream Kind = "stream"
	Queue  Kind = "queue"
	Flow   Kind = "flow"
)

// Mode says what a flow does with a message.
type Mode string

// The modes. All but Republish send to the webhook.
const (
	Republish Mode = "republish"
	Webhook   Mode = "webhook"
	Changes   Mode = "changes"
	Throttle  Mode = "throttle"
	Window    Mode = "window"
	Silence   Mode = "silence"
)

// The periods of flows with state.
const (
	ThrottlePeriod = 4 * time.Second
	WindowLength   = 5 * time.Second
	SilencePeriod  = 20 * time.Second
)

// Object is a stream, a queue or a flow.
type Object struct {
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	Site   int    `json:"site,omitempty"`
	Space  Space  `json:"space,omitempty"`
	Filter string `json:"filter"`
	InFile bool   `json:"in_file,omitempty"` // flow_file defines it, and not the API.
	Late   bool   `json:"late,omitempty"`    // It exists only after a step Create.

	Keep        int  `json:"keep,omitempty"` // It makes a stream a history.
	Partitions  int  `json:"partitions,omitempty"`
	MaxMessages int  `json:"max_messages,omitempty"` // It limits a queue.
	Mode        Mode `json:"mode,omitempty"`
	StoreQoS0   bool `json:"store_qos0,omitempty"`
	Batch       int  `json:"batch,omitempty"`     // The flow sends up to so many results in one request.
	OnlyEven    bool `json:"only_even,omitempty"` // The flow's WHERE lets only even values pass.
	// Toggles makes each Edit add or remove a mode that lets every message pass.
	Toggles bool `json:"toggles,omitempty"`
}

// OutputPrefix returns what a flow puts before the topics that it republishes.
func (o *Object) OutputPrefix() string { return "out/" + o.Name + "/" }

// Client is an MQTT client with its habits. It reconnects by itself until a step makes it leave.
type Client struct {
	ID         string `json:"id"`
	Site       int    `json:"site,omitempty"`
	Space      Space  `json:"space,omitempty"`
	Version    byte   `json:"version"`
	Persistent bool   `json:"persistent,omitempty"`
	Expiry     int    `json:"expiry,omitempty"` // It is that of a session of MQTT 5.0, in seconds.
	KeepAlive  int    `json:"keep_alive"`

	// A device retains its state on its StatusTopic: a message after each connect, and its will.
	Device    bool `json:"device,omitempty"`
	StatusQoS byte `json:"status_qos,omitempty"`
	WillDelay int  `json:"will_delay,omitempty"`

	ReceiveMaximum int      `json:"receive_maximum,omitempty"`
	AckDelay       Duration `json:"ack_delay,omitempty"`    // It needs this long for each message.
	Resubscribes   bool     `json:"resubscribes,omitempty"` // It does so also in a resumed session.
	Forgets        bool     `json:"forgets,omitempty"`      // It sends no message a second time.
	Crashes        bool     `json:"crashes,omitempty"`      // It does so on a message with poison.
	Glances        bool     `json:"glances,omitempty"`      // It leaves after one message.

	// These habits need MQTT 5.0.
	Labels  bool `json:"labels,omitempty"`  // Its messages have properties, its subscriptions ids.
	Aliases bool `json:"aliases,omitempty"` // It sends and accepts topic aliases.
	Rejects bool `json:"rejects,omitempty"` // Its PUBACK for a message with poison is an error.
	// Bookmarks makes each new session go on after the last offset that the client has got.
	Bookmarks bool `json:"bookmarks,omitempty"`
}

// StatusTopic returns the topic of a device's state.
func (c *Client) StatusTopic() string { return "status/" + c.ID }

// Step is something that a client, an operator or a fault does. Its Action says which of the other
// fields it uses.
type Step struct {
	At Duration `json:"at"`
	Do Action   `json:"do"`

	Client  string `json:"client,omitempty"`
	Topic   string `json:"topic,omitempty"` // It is a filter for Subscribe and Unsubscribe.
	QoS     byte   `json:"qos,omitempty"`
	Retain  bool   `json:"retain,omitempty"`
	Value   int    `json:"value,omitempty"`
	Poison  bool   `json:"poison,omitempty"`
	Repeat  int    `json:"repeat,omitempty"`  // So many further messages follow at once.
	Delay   int    `json:"delay,omitempty"`   // It is that of a delayed message, in seconds.
	Expiry  int    `json:"expiry,omitempty"`  // It is that of the message, in seconds.
	Padding int    `json:"padding,omitempty"` // The payload is longer by so many bytes.

	Offset         string `json:"offset,omitempty"` // It is the property stream-offset of a SUBSCRIBE.
	NoLocal        bool   `json:"no_local,omitempty"`
	RetainHandling byte   `json:"retain_handling,omitempty"`

	Node   int      `json:"node,omitempty"`
	Peer   int      `json:"peer,omitempty"`
	Object string   `json:"object,omitempty"`
	For    Duration `json:"for,omitempty"`
	Amount Duration `json:"amount,omitempty"` // It is a delay, or the error of a clock.
}

// Object returns the object with a name, or nil.
func (p *Plan) Object(name string) *Object {
	i := slices.IndexFunc(p.Objects, func(o Object) bool { return o.Name == name })
	if i < 0 {
		return nil
	}
	return &p.Objects[i]
}

// HasDefaults reports whether the servers get no option but those that the plan's layout and
// features need.
func (p *Plan) HasDefaults() bool {
	s := &p.Setup
	isTuned := s.MaxQueued > 0 || s.MaxInflight > 0 || s.DropOldest || s.Partitioned ||
		p.Changes(SizeLimit)
	return !isTuned &&
		!slices.ContainsFunc(p.Objects, func(o Object) bool { return o.MaxMessages > 0 })
}

// HasTinyQueues reports whether a few messages can bring a queue to its limit or its floor.
func (s *Setup) HasTinyQueues() bool { return s.MaxQueued > 0 || s.Floor > 0 }

// Traits returns the names of the plan's layout, features, faults and operations, sorted.
func (p *Plan) Traits() []string {
	s := &p.Setup
	var all []string
	add := func(name string, has bool) {
		if has {
			all = append(all, name)
		}
	}
	add("alone", s.Nodes() == 1)
	add("cluster", s.IsCluster(0))
	add("bridge", len(s.Bridge) > 0)
	add("bridge-defaults", s.BridgeDefaults)
	add("partitioned", s.Partitioned)
	add("tls", s.Secret)
	add("preemption", s.Preemption > 0)
	add("small-sizes", s.SmallSizes != 0)
	add("older-level", s.Level != 0)
	add("logins", len(p.Logins) > 0)
	add("defaults", p.HasDefaults())
	add("tiny-limits", s.MaxQueued > 0)
	add("low-floor", s.Floor > 0)
	add("little-memory", s.QueueMemory > 0)
	add("delayed", s.Delayed)
	add("presence", s.Presence)
	add("shadows", s.Shadows)
	add("tenants", s.Tenants)
	add("mount-point", slices.ContainsFunc(p.Clients, func(c Client) bool {
		return c.Space == Mounted
	}))
	for _, o := range p.Objects {
		add(string(o.Kind), o.Keep == 0 && o.Mode == "")
		add("history", o.Keep > 0)
		add("flow-"+string(o.Mode), o.Mode != "")
	}
	for _, step := range p.Steps {
		add(string(step.Do), step.Client == "")
		add("direct-messages", step.Do == BeAsked)
		add("shared", strings.HasPrefix(step.Topic, "$share/"))
	}
	slices.Sort(all)
	return slices.Compact(all)
}
