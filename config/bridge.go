package config

import "time"

// Bridge is a connection to another broker: a connection line, and the lines below it. Every field
// has the value that is in force, also if no line sets it.
type Bridge struct {
	// Name is the text of the connection line. No two bridges have the same name.
	Name string
	// Addresses are the brokers to connect to, in the order of the file. There is at least one.
	Addresses []BridgeAddress
	// RoundRobin treats all addresses alike. Without it the bridge prefers the first one, and
	// returns to it as soon as it can.
	RoundRobin bool
	// Topics are the messages that cross the bridge. There is at least one.
	Topics []BridgeTopic

	// Protocol is MQTT or WebSockets. WebSocketPath is the path of the URL for WebSockets.
	Protocol      Protocol
	WebSocketPath string
	// Version is the protocol level of MQTT: 3 (3.1), 4 (3.1.1) or 5 (5.0).
	Version byte
	// NegotiatesVersion says that no line sets Version, which is then 5. The bridge changes to
	// 3.1.1 until its restart if the other broker needs that.
	NegotiatesVersion bool
	// TryPrivate says in CONNECT that the client is a bridge, with the high bit of the protocol
	// level. 5.0 has no such bit.
	TryPrivate bool
	// CleanSession ends the session at the other broker when the connection ends.
	// LocalCleanSession does so at this broker.
	CleanSession, LocalCleanSession bool
	// SessionExpiry is the session expiry interval for 5.0, in seconds; 0xFFFFFFFF for a session
	// that never expires.
	SessionExpiry uint32
	// RemoteClientID is the client id at the other broker, LocalClientID the one at this broker.
	RemoteClientID, LocalClientID string
	// RemoteUsername and RemotePassword are for the other broker, LocalUsername and LocalPassword
	// for this one; empty for none.
	RemoteUsername, RemotePassword string
	LocalUsername, LocalPassword   string
	// RemotePasswordFile has the password in place of RemotePassword; empty for none.
	RemotePasswordFile string

	// Start says when the bridge connects.
	Start BridgeStart
	// IdleTimeout is the time without messages after which a lazy bridge disconnects. Threshold is
	// the number of waiting messages at which it connects.
	IdleTimeout time.Duration
	Threshold   int
	// KeepAlive is the keep alive of the connection, in seconds.
	KeepAlive uint16
	// Restart says how long the bridge waits before it connects again.
	Restart BridgeRestart
	// ReloadNow connects again at a reload that has changed the bridge. Without it the changes
	// apply from the next connection on.
	ReloadNow bool

	// Notifications publishes 1 on NotificationTopic while the bridge is connected, and else 0: at
	// both brokers, or only at this one with NotificationsLocalOnly.
	Notifications, NotificationsLocalOnly bool
	NotificationTopic                     string
	// MaxQueuedMessages limits the QoS 1 and 2 messages that wait; 0 for no limit, -1 for that of
	// the broker, if one is set. With RefuseWhenFull, publishers cannot publish what has no room.
	MaxQueuedMessages int
	RefuseWhenFull    bool
	// StoreQoS0 queues messages at QoS 0 like the others, also while the bridge is not connected.
	StoreQoS0 bool
	// AttemptUnsubscribe unsubscribes at the other broker from the topics that only go out.
	AttemptUnsubscribe bool
	// OutgoingRetain keeps the retain flag of messages to the other broker.
	OutgoingRetain bool
	// MaxPacketSize limits the packets that are sent to the other broker, in bytes; 0 for no limit.
	MaxPacketSize uint32
	// MaxPayloadSize and MaxTopicLength, in bytes, and MaxTopicLevels limit the messages that are
	// sent to the other broker. MaxMessageRate is how many leave in a second. 0 for no limit.
	MaxPayloadSize, MaxTopicLength, MaxTopicLevels, MaxMessageRate int
	// MaxInflightQoS2 is the number of QoS 2 messages to the other broker that may be in flight.
	// 0: one before 5.0, and with 5.0 as many as that broker allows.
	MaxInflightQoS2 int
	// MaxTopicAlias is the number of topic aliases that the other broker may use, with 5.0.
	MaxTopicAlias uint16
	// ReceiveMaximum is the number of QoS 1 and 2 messages that the other broker may send without
	// an acknowledgement, with 5.0. 0: as many as the broker lets a bridge have in flight.
	ReceiveMaximum uint16

	// Proxy is the URL of an HTTP or SOCKS5 proxy to connect through; empty for none. The password
	// of its user is ProxyPassword, or is in ProxyPasswordFile.
	Proxy, ProxyPassword, ProxyPasswordFile string
	// BindAddress is the local IP address to connect from; empty for any.
	BindAddress string
	// TCPKeepAlive probes a silent connection; the zero value for the default of the system.
	TCPKeepAlive TCPKeepAlive
	// TCPUserTimeout is how long sent data may stay without an acknowledgement; 0 for the default
	// of the system.
	TCPUserTimeout time.Duration
	// MPTCP uses Multipath TCP, if both sides support it.
	MPTCP bool
	// TLS says how the connection is encrypted.
	TLS BridgeTLS
}

// BridgeAddress is a broker to connect to.
type BridgeAddress struct {
	Host string // a name or an IP address, without brackets
	Port uint16
}

// BridgeTopic is a topic line of a bridge. It joins the topics Local+Pattern of this broker and
// Remote+Pattern of the other one.
type BridgeTopic struct {
	// Pattern is a topic filter; empty if Local and Remote are whole topics.
	Pattern string
	// In takes messages from the other broker, Out sends messages to it.
	In, Out bool
	// QoS is the highest QoS at which messages cross the bridge.
	QoS byte
	// Local and Remote are the beginnings of the topics; empty for none.
	Local, Remote string
}

// BridgeStart says when a bridge connects.
type BridgeStart uint8

// The values of start_type.
const (
	StartAutomatic BridgeStart = iota // at once, and again after each end
	StartLazy                         // while messages wait
	StartOnce                         // at once, and not again
)

// BridgeRestart is the delay before a bridge connects again. It is random: it begins at Base and
// grows up to Cap. If both are equal, the delay is always the same.
type BridgeRestart struct {
	Base, Cap time.Duration
	// Stable is how long a connection must have lasted so that the delay begins at Base again.
	Stable time.Duration
}

// TCPKeepAlive says when TCP probes a connection: after it was silent for Idle, then every
// Interval. Count probes without an answer end the connection.
type TCPKeepAlive struct {
	Idle, Interval time.Duration
	Count          int
}

// BridgeTLS holds the options of a bridge about certificates and keys.
type BridgeTLS struct {
	// CAFile and CAPath hold the authorities that the other broker's certificate may come from.
	// UseOSCerts adds those of the operating system.
	CAFile, CAPath string
	UseOSCerts     bool
	// ByPort says that no line decides about TLS, and that an address has SecurePort. The
	// connections to that port are encrypted, with the authorities of the operating system.
	ByPort bool
	// CertFile is the certificate of the bridge, and KeyFile its key; empty for none.
	CertFile, KeyFile string
	// Insecure accepts a certificate for another host name.
	Insecure bool
	// RequireOCSP refuses a broker that does not send a valid OCSP response with its certificate.
	RequireOCSP bool
	// ALPN is the protocol to ask for, such as mqtt or x-amzn-mqtt-ca; empty for none.
	ALPN string
	// Version is the lowest version, "tlsv1.2" or "tlsv1.3"; empty for the lowest version that is
	// safe.
	Version string
	// Ciphers are the cipher suites of TLS 1.2 and of PSK, and Ciphers13 those of TLS 1.3, by their
	// OpenSSL names; empty for all suites that are safe.
	Ciphers, Ciphers13 string
	// PSKIdentity and PSK, the key in hexadecimal, switch TLS with pre-shared keys on.
	PSKIdentity, PSK string
}

// SecurePort is the port of MQTT over TLS.
const SecurePort = 8883

// On reports whether the connections to all ports are encrypted.
func (t *BridgeTLS) On() bool {
	return t.CAFile != "" || t.CAPath != "" || t.UseOSCerts || t.PSKIdentity != ""
}
