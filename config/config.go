// Package config holds Unio's configuration as one struct, [Config], and reads it from a file in
// the syntax of mosquitto.conf(5).
//
// One table, [Options], describes everything that a file may contain: the name, kind of value,
// scope, range, default and one line of documentation. The parser knows the syntax, but no single
// option. It takes the default values from the same table. The table also has the words of
// mosquitto.conf(5) that Unio does not support yet. Such a word is ignored if nothing is lost by
// that. It is an error if the broker would be less safe without it than the file asks for.
//
// All mistakes in a file are reported together, as [Errors]. The package only reads files: it opens
// no port, starts no goroutine and keeps no state.
package config

import (
	"net/netip"
	"time"
)

// NoLimit is the value of a count that has no limit.
const NoLimit = -1

// BoundedByRoom is the value of Config.MaxQueuedMessages without a max_queued_messages line.
const BoundedByRoom = -1

// Config is the whole configuration of one broker. [Default], [Load] and [Parse] return it with
// every field set; a Config made by hand should start from Default.
type Config struct {
	// Listeners are the addresses to listen on, in the order of the file.
	Listeners []Listener
	// LocalOnly says that neither the file nor the command line asked for a listener. Listeners are
	// then the loopback addresses.
	LocalOnly bool
	// Cluster is what the broker shares its sessions with.
	Cluster Cluster
	// Bridges are the connections to other brokers, in the order of the file.
	Bridges []Bridge

	// MaxConnections limits the clients that are connected at the same time, over all listeners;
	// NoLimit or 0 for no limit.
	MaxConnections int
	// MaxClients limits the sessions, those of connected and of disconnected clients; NoLimit or 0
	// for no limit.
	MaxClients int
	// MaxUnauthenticated limits the connections whose CONNECT is not accepted yet; 0 for no limit.
	MaxUnauthenticated int
	// MaxConnectionRate limits the connections from one address in a second; 0 for no limit.
	MaxConnectionRate int
	// ConnectTimeout is how long a connection may take until its CONNECT is accepted.
	ConnectTimeout time.Duration
	// MaxInflightMessages limits the QoS 1 and 2 messages that are sent to a client and not yet
	// acknowledged; 0 for no limit except the protocol's 65,535.
	MaxInflightMessages uint16
	// MaxInflightBytes limits the payload bytes of these messages; 0 for no limit.
	MaxInflightBytes int64
	// MaxQueuedMessages limits the messages that wait for one client; 0 for no limit, and
	// BoundedByRoom for as many as there is room for.
	MaxQueuedMessages int
	// MaxQueuedBytes limits the payload bytes that wait for one client; 0 for no limit.
	MaxQueuedBytes int64
	// MaxSubscriptions limits the subscriptions of one session. MaxSharedSubscriptions limits the
	// shared subscriptions among them. 0 for no limit.
	MaxSubscriptions, MaxSharedSubscriptions int
	// MaxPacketSize is the largest packet that is accepted, in bytes.
	MaxPacketSize uint32
	// MessageSizeLimit is the largest payload that is accepted, in bytes; 0 for no limit except
	// MaxPacketSize. A message with a larger payload is acknowledged and dropped. A CONNECT with a
	// larger will is refused.
	MessageSizeLimit uint32
	// MaxKeepAlive is the largest keep alive that a client may ask for, in seconds; 0 for no limit.
	MaxKeepAlive uint16
	// RetainAvailable says that retained messages are supported.
	RetainAvailable bool
	// CheckRetainSource delivers a retained message only if its publisher may still publish it.
	CheckRetainSource bool
	// AllowDuplicateMessages sends a 3.x client one copy of a message for each of its subscriptions
	// that match, instead of one copy for all of them.
	AllowDuplicateMessages bool
	// UpgradeOutgoingQoS delivers a message with the QoS of the subscription, even if the message
	// was published with a lower one.
	UpgradeOutgoingQoS bool
	// QueueQoS0Messages queues QoS 0 messages, too, for a client that is disconnected.
	QueueQoS0Messages bool
	// PersistentClientExpiration is the longest time that the session of a disconnected client is
	// kept; 0 for as long as the client asked.
	PersistentClientExpiration time.Duration
	// Persistence keeps sessions and messages in the folder StorePath.
	Persistence         bool
	PersistenceLocation string
	PersistenceFile     string
	// DefaultFolder is what PersistByDefault has been given. It is empty for a program that embeds
	// the broker, which stores nothing unless it says so.
	DefaultFolder string
	// SQLiteFile is the file in which Mosquitto's SQLite plugin keeps its data; empty if no line
	// names the plugin. Unio does not read this file.
	SQLiteFile string
	// PersistenceSync is when data is forced to the disk.
	PersistenceSync Sync
	// SyncInterval is the time between two such moments, if PersistenceSync is SyncInterval.
	SyncInterval time.Duration
	// PersistenceLazySync is for how many seconds data that nobody waits for may stay unsynced.
	PersistenceLazySync int
	// PersistenceReserve is the number of bytes that must stay free on the volume of StorePath. 0:
	// the store decides.
	PersistenceReserve int64
	// EventHistory says how the events of clients are kept across restarts. It needs Persistence.
	EventHistory EventHistory
	// RetainExpiryInterval is the time between two sweeps of expired retained messages; 0 for none.
	RetainExpiryInterval time.Duration
	// MemoryLimit is the size of the heap, in bytes, at which the broker refuses work; 0 for no
	// limit.
	MemoryLimit int64
	// SetTCPNoDelay switches Nagle's algorithm off on client connections. This is Unio's default,
	// but not Mosquitto's. Unio writes everything that is due at once, so waiting for more data
	// would only delay each answer.
	SetTCPNoDelay bool

	// Presence publishes which clients are connected.
	Presence bool
	// Things enables the device services of AWS IoT.
	Things bool
	// ThingsS3 is the store with the files of jobs and file streams.
	ThingsS3 S3
	// MessageTimestamp tells subscribers when the broker has accepted a message.
	MessageTimestamp bool
	// MessageSender tells subscribers who has published a message.
	MessageSender bool
	// TopicMetrics are the topic filters whose messages are counted for Prometheus.
	TopicMetrics []string
	// DropOldest makes a full queue drop its oldest message, and DropNewest the new one. Without
	// either, it drops the new one at a limit, and its oldest when it has run out of room.
	DropOldest, DropNewest bool
	// SharedStrategies has round_robin, topic or client by share name, or by * for all others.
	SharedStrategies map[string]string
	// WildcardTemp reserves the filter # for the user wildcard, whose subscriptions last 20 s.
	WildcardTemp bool
	// ACLRefresh is the time between two fetches of the clients' ACLs, in seconds; 0 for never.
	ACLRefresh int

	// ConnectionMessages logs each connect and disconnect.
	ConnectionMessages bool
	// OTLP says where spans for OpenTelemetry are sent.
	OTLP OTLP
	// FlowFile is the file with flows; empty for none.
	FlowFile string
	// FlowAllowHosts are the private hosts that connectors from the API may reach.
	FlowAllowHosts []string
	// TenantAllowHosts replaces it for the connectors of tenants.
	TenantAllowHosts []string
	// TenantResponseTopics translates the Response Topics of tenants' clients like their topics.
	TenantResponseTopics bool
	// FlowKeyFile has the keys that encrypt the connectors from the API: see FlowKey.
	FlowKeyFile string
	// Delayed has the options of delayed messages.
	Delayed Delayed
	// SparkplugAware keeps the birth messages of Sparkplug below $sparkplug/certificates.
	SparkplugAware bool
	// AuditLog is the file for security events; empty for none.
	AuditLog string
	// HashMemory is the memory of all password hashes together, in bytes; 0 for 32 MiB, or an
	// eighth of MemoryLimit if that is less.
	HashMemory int64
	// Ban says when an address or user that guesses passwords is banned, and for how long.
	Ban Ban
	// Log says what is logged, how and where.
	Log Log
	// PIDFile is the file to write the process id to; empty for none.
	PIDFile string
	// User is the user that the broker runs as when root starts it.
	User string
	// ClientIDPrefix is what client ids must begin with; empty for no such rule.
	ClientIDPrefix string
	// SysInterval is the time between two refreshes of the $SYS topics; 0 for none.
	SysInterval time.Duration

	// Admin says how operators reach the broker.
	Admin Admin
	// EnableControlAPI answers requests on $CONTROL/broker/v1.
	EnableControlAPI bool
	// ExplainToClient tells 5.0 clients which access rule denied their request.
	ExplainToClient bool
	// RefuseDeniedWill refuses a client whose will the ACL file or dynamic security denies.
	RefuseDeniedWill bool

	// Warnings are the things that the file asks for and Unio does not do, in the order of the
	// file.
	Warnings []Warning
	// Differences are the lines of bridges for which Unio has other defaults than Mosquitto.
	Differences []Warning
	// Problems come from the program that has generated the configuration, for example about a
	// listener that it had to leave out. The console and `unio status` list them as warnings.
	Problems []string
	// AsMosquitto says that the program was started under the name mosquitto. Test scripts rely on
	// some of Mosquitto's defaults, so these apply where Origin finds no line.
	AsMosquitto bool

	file string // See File.
	// the lines of the files and of the command line that set a value, see Settings
	lines     []line
	sectionOf []int // for each listener the section of its lines; nil: 0 for all listeners
	dynamic   map[DynamicSecurity]Origin

	bridgeSections []int // for each bridge the section of its lines
}

// Listener is one address to listen on, with the settings for the clients that connect there.
type Listener struct {
	// Port is the TCP port; 0 for a Unix socket.
	Port uint16
	// Address is the IP address or host name to bind to; empty for all addresses.
	Address string
	// Path is the path of the Unix socket; empty for TCP.
	Path string
	// SocketMode has the rights of the Unix socket, as for chmod; 0 for the default.
	SocketMode uint32
	// Optional says that the broker goes on if it cannot open the listener.
	Optional bool
	// SocketDomain is "ipv4" or "ipv6" to listen on addresses of this kind only, else empty.
	SocketDomain string
	// MPTCP accepts Multipath TCP as well as plain TCP, if the operating system supports it.
	MPTCP bool

	// BindInterface is the network interface to listen on; empty for all.
	BindInterface string

	// Protocol is the protocol that clients speak.
	Protocol Protocol
	// TLS says how connections are encrypted.
	TLS TLS
	// IdentityAsUsername makes the common name of the client's certificate, or its PSK identity,
	// the user name. SubjectAsUsername makes the whole subject of the certificate the user name.
	IdentityAsUsername, SubjectAsUsername bool
	// WebSocketOrigins are the origins from which web pages may connect; empty for all.
	WebSocketOrigins []string
	// ForwardedFor are the proxies that are trusted to say a WebSocket client's address in
	// X-Forwarded-For; empty for none.
	ForwardedFor []netip.Prefix
	// ForwardedForAll trusts every peer of a WebSocket listener, and takes the last entry of the
	// header. It is safe only if nobody but a proxy can connect.
	ForwardedForAll bool
	// MaxHTTPConnections limits the connections of a WebSocket listener that are not upgraded yet;
	// 0 for no limit.
	MaxHTTPConnections int
	// HTTPDir is a folder whose files a WebSocket listener serves to browsers; empty for none.
	HTTPDir string
	// HTTPTopics lets the clients of an HTTP API listener publish, and read retained messages.
	HTTPTopics bool
	// AWSEndpoint makes an MQTT listener with TLS also serve MQTT over WebSocket and the HTTP APIs
	// of AWS IoT, as AWS does on port 443.
	AWSEndpoint bool
	// ProxyProtocol is the version of the PROXY header that each connection begins with: 1 or 2; 0
	// for none.
	ProxyProtocol int
	// ProxyRequireTLS refuses connections that came to the proxy without TLS.
	ProxyRequireTLS bool

	// PasswordFile names the users and their passwords; empty for none.
	PasswordFile string
	// Auth holds the other ways in which clients can authenticate; nil if no line configures one.
	Auth *Auth
	// ACLFile says what clients may do; empty if they may do everything.
	ACLFile string
	// RulesFile holds access rules with conditions; empty for none. A client may do only what both
	// ACLFile and RulesFile allow.
	RulesFile string
	// DynamicSecurity says which clients exist and what they may do, in addition to the files.
	DynamicSecurity DynamicSecurity
	// AllowAnonymous accepts clients that give no user name.
	AllowAnonymous bool
	// AllowZeroLengthClientID accepts clients with an empty client id. The broker gives them one.
	AllowZeroLengthClientID bool
	// UsernameAsClientID makes the user name the client id.
	UsernameAsClientID bool
	// Versions are the protocol versions to accept, by their protocol levels: 3, 4 and 5; nil for
	// all.
	Versions []byte
	// MountPoint is put in front of the topics of the clients.
	MountPoint string
	// Tenants says where the clients name their tenant.
	Tenants TenantSource
	// AutoIDPrefix is the beginning of the client ids that the broker generates.
	AutoIDPrefix string
	// MaxConnections limits the clients that are connected at the same time; NoLimit or 0 for no
	// limit.
	MaxConnections int
	// MaxQoS is the highest QoS that a client may publish with: 0, 1 or 2.
	MaxQoS byte
	// MaxTopicAlias is the largest number of topic aliases that a client may use.
	MaxTopicAlias uint16
	// MaxTopicAliasBroker is the largest number of topic aliases that the broker uses for a client.
	MaxTopicAliasBroker uint16
	// ServerReference is the host and port under which clients reach the listener; empty if other
	// machines of the cluster send nobody there.
	ServerReference string
}

// DefaultPort is the port of a listener if the configuration names none.
const DefaultPort = 1883

// Default returns the configuration of a broker that is started without a file: it listens on port
// 1883 of the loopback addresses and accepts anonymous clients.
func Default() *Config {
	p := newParser()
	p.finish()
	return p.cfg
}

// File returns the path that Load has read. It is empty if the configuration comes from no file.
func (c *Config) File() string { return c.file }

// UsePorts makes the broker listen on the loopback addresses at the given ports instead of the
// default port. As in Mosquitto, it has no effect if the file names a listener.
func (c *Config) UsePorts(ports ...uint16) {
	if !c.LocalOnly || len(ports) == 0 {
		return
	}
	like := c.Listeners[0]
	c.Listeners = nil
	c.note(line{option: "port", text: joinPorts(ports), at: CommandLine})
	for _, port := range ports {
		like.Port = port
		c.Listeners = append(c.Listeners, loopback(like)...)
	}
}

// loopback returns two copies of l, one that listens on 127.0.0.1 and one on ::1. With a
// socket domain it returns only the copy of that domain.
func loopback(l Listener) []Listener {
	v4, v6 := l, l
	v4.Address, v6.Address = "127.0.0.1", "::1"
	switch l.SocketDomain {
	case "ipv4":
		return []Listener{v4}
	case "ipv6":
		return []Listener{v6}
	}
	return []Listener{v4, v6}
}
