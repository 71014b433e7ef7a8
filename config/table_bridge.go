package config

import (
	"math"
	"time"
)

// bridgeOptions are the options of one bridge.
var bridgeOptions = []Option{
	{
		Name: "address", Aliases: []string{"addresses"}, Kind: Fields, Scope: PerBridge,
		Syntax: "a list of HOST[:PORT]",
		Doc: "The remote broker. The default port is 1883, even with TLS. Write an IPv6 address " +
			"in brackets: [2001:db8::1]:1883. Separate several brokers with spaces. The bridge " +
			"connects to one at a time: see round_robin.",
		set: setAddress,
	},
	bridgeText("bridge_alpn", "The ALPN protocol that the bridge requests, for example "+
		"x-amzn-mqtt-ca for AWS IoT on port 443.",
		func(b *Bridge) *string { return &b.TLS.ALPN }),
	bridgeBool("bridge_attempt_unsubscribe", "true", "Unsubscribes on the remote broker from all "+
		"topics with the direction out. This removes subscriptions left from when the direction "+
		"was in or both.",
		func(b *Bridge) *bool { return &b.AttemptUnsubscribe }),
	{
		Name: "bridge_bind_address", Kind: Text, Scope: PerBridge,
		Doc: "The local IP address that the bridge connects from.",
		set: setBindAddress,
	},
	bridgeText("bridge_cafile", "A PEM file with the CA certificates for the remote broker. This "+
		"option, bridge_capath, bridge_tls_use_os_certs and bridge_identity each enable TLS.",
		func(b *Bridge) *string { return &b.TLS.CAFile }),
	bridgeText("bridge_capath", "A directory of PEM files with the CA certificates for the "+
		"remote broker. The files must be named as for capath.",
		func(b *Bridge) *string { return &b.TLS.CAPath }),
	bridgeText("bridge_certfile", "A PEM file with the bridge's client certificate, if the "+
		"remote broker requires one.",
		func(b *Bridge) *string { return &b.TLS.CertFile }),
	bridgeText("bridge_ciphers", "The cipher suites that the bridge offers for TLS 1.2, in the "+
		"format of the option ciphers.",
		func(b *Bridge) *string { return &b.TLS.Ciphers }),
	bridgeText("bridge_ciphers_tls1.3", "The cipher suites that the bridge offers for TLS 1.3. "+
		"As with ciphers_tls1.3, all three are always in use.",
		func(b *Bridge) *string { return &b.TLS.Ciphers13 }),
	bridgeText("bridge_identity", "The bridge's TLS-PSK identity. bridge_psk is the key.",
		func(b *Bridge) *string { return &b.TLS.PSKIdentity }),
	bridgeBool("bridge_insecure", "false", "Skips host name verification. Someone else can then "+
		"impersonate the remote broker.",
		func(b *Bridge) *bool { return &b.TLS.Insecure }),
	bridgeText("bridge_keyfile", "A PEM file with the unencrypted private key for "+
		"bridge_certfile, or with a key of a TPM.",
		func(b *Bridge) *string { return &b.TLS.KeyFile }),
	bridgeNumber("bridge_max_inflight_qos2", 0, math.MaxUint16, "messages", "0",
		"The maximum number of QoS 2 messages in flight to the remote broker. With MQTT 5.0, "+
			"the value 0 means as many as the remote broker allows; with earlier versions it "+
			"means one. A higher number is faster, but Mosquitto 2.0 discards the messages that "+
			"exceed its max_inflight_messages.",
		func(b *Bridge) *int { return &b.MaxInflightQoS2 }),
	bridgeNumber("bridge_max_message_rate", 0, 1_000_000, "messages", "0",
		"The maximum number of messages that the bridge sends per second; 0 for no limit. The "+
			"rest are queued.",
		func(b *Bridge) *int { return &b.MaxMessageRate }),
	bridgeNumber("bridge_max_packet_size", 0, math.MaxInt32, "bytes", "0",
		"The largest packet that the bridge sends; 0 for no limit. Larger messages are dropped. "+
			"With 5.0 the remote broker's limit applies, too.",
		func(b *Bridge) *uint32 { return &b.MaxPacketSize }).lowest(),
	bridgeNumber("bridge_max_payload_size", 0, math.MaxInt32, "bytes", "0",
		"The largest payload that the bridge sends; 0 for no limit. Larger messages are dropped.",
		func(b *Bridge) *int { return &b.MaxPayloadSize }),
	bridgeNumber("bridge_max_queued_messages", -1, math.MaxInt32, "messages", "-1",
		"The maximum number of QoS 1 and 2 messages queued for the remote broker; 0 for no "+
			"limit. With -1, the value of max_queued_messages applies. If that option is not "+
			"set, the bridge queues as many as there is room for, and with persistence at "+
			"least 1000000 messages or 1 GiB. bridge_queue_full says what happens at the limit.",
		func(b *Bridge) *int { return &b.MaxQueuedMessages }),
	bridgeNumber("bridge_max_topic_alias", 0, math.MaxUint16, "aliases", "10",
		"With MQTT 5.0, the number of topic aliases that the remote broker may use in the "+
			"messages that it sends to the bridge; 0 for none.",
		func(b *Bridge) *uint16 { return &b.MaxTopicAlias }),
	bridgeNumber("bridge_max_topic_length", 0, math.MaxUint16, "bytes", "0",
		"The longest topic that the bridge sends, as the remote broker sees it; 0 for no limit. "+
			"Messages with longer topics are dropped. The prefix $aws/rules/NAME/ does not count.",
		func(b *Bridge) *int { return &b.MaxTopicLength }),
	bridgeNumber("bridge_max_topic_levels", 0, math.MaxUint16, "levels", "0",
		"The most levels that a topic sent by the bridge may have, counted as for "+
			"bridge_max_topic_length; 0 for no limit. Messages with more levels are dropped.",
		func(b *Bridge) *int { return &b.MaxTopicLevels }),
	bridgeBool("bridge_mptcp", "false", "Connects with Multipath TCP, if both hosts support it, "+
		"and otherwise with plain TCP.",
		func(b *Bridge) *bool { return &b.MPTCP }),
	bridgeBool("bridge_outgoing_retain", "true", "Keeps the retain flag on messages to the "+
		"remote broker. With false they are sent without it, for brokers that refuse retained "+
		"messages.",
		func(b *Bridge) *bool { return &b.OutgoingRetain }),
	{
		Name: "bridge_preset", Kind: Word, Words: []string{"aws", "azure", "emqx", "hivemq"},
		Scope: PerBridge,
		Doc: "Sets the bridge's options to what this service accepts; docs/bridges.md lists " +
			"them. Explicit options override the preset.",
		set: func(t *target, v value) error {
			t.bridge.preset = v.text
			return nil
		},
	},
	{
		Name: "bridge_protocol", Kind: Word, Words: []string{"mqtt", "websockets"},
		Default: "mqtt", Scope: PerBridge,
		Doc: "The protocol of the connection: MQTT, or MQTT over WebSocket.",
		set: func(t *target, v value) error {
			t.bridge.Protocol = MQTT
			if v.text == "websockets" {
				t.bridge.Protocol = WebSockets
			}
			return nil
		},
	},
	{
		Name: "bridge_protocol_version", Kind: Word, Scope: PerBridge,
		Words: []string{"mqttv31", "mqttv311", "mqttv50"},
		Doc: "The version of MQTT for the remote broker: 3.1, 3.1.1 or 5.0. Default: 5.0, or " +
			"3.1.1 if the remote broker needs it.",
		set: func(t *target, v value) error {
			t.bridge.Version = map[string]byte{"mqttv31": 3, "mqttv311": 4, "mqttv50": 5}[v.text]
			return nil
		},
	},
	bridgeText("bridge_proxy", "The proxy through which the bridge connects: "+
		"http://[USER@]HOST:PORT for HTTP CONNECT, or socks5://[USER@]HOST:PORT.",
		func(b *Bridge) *string { return &b.Proxy }),
	bridgeText("bridge_proxy_password", "The password for the user in bridge_proxy.",
		func(b *Bridge) *string { return &b.ProxyPassword }).hidden(),
	bridgeText("bridge_proxy_password_file", "A file with one line, which replaces "+
		"bridge_proxy_password.",
		func(b *Bridge) *string { return &b.ProxyPasswordFile }),
	{
		Name: "bridge_psk", Kind: Text, Scope: PerBridge, secret: true,
		Doc: "The pre-shared key for bridge_identity, in hexadecimal.",
		set: setBridgePSK,
	},
	{
		Name: "bridge_queue_full", Kind: Word, Words: []string{"drop", "refuse"}, Default: "drop",
		Scope: PerBridge,
		Doc: "What happens to a QoS 1 or 2 message when the bridge's queue is full. With drop, " +
			"the bridge misses the message, but other subscribers get it. With refuse, the " +
			"broker rejects the message, and the publisher may retry later.",
		set: func(t *target, v value) error {
			t.bridge.RefuseWhenFull = v.text == "refuse"
			return nil
		},
	},
	bridgeNumber("bridge_receive_maximum", 1, math.MaxUint16, "messages", "",
		"With MQTT 5.0, the number of QoS 1 and 2 messages that the remote broker may send "+
			"before the bridge acknowledges them. Default: max_inflight_messages if that is "+
			"written, or 1,024.",
		func(b *Bridge) *uint16 { return &b.ReceiveMaximum }),
	{
		Name: "bridge_reload_type", Kind: Word, Words: []string{"lazy", "immediate"},
		Default: "lazy", Scope: PerBridge,
		Doc: "When a reload applies to a connected bridge. immediate: the bridge reconnects at " +
			"once. lazy: at its next connection.",
		set: func(t *target, v value) error {
			t.bridge.ReloadNow = v.text == "immediate"
			return nil
		},
	},
	bridgeBool("bridge_require_ocsp", "false", "Connects only if the remote broker proves with "+
		"an OCSP response that its certificate is not revoked.",
		func(b *Bridge) *bool { return &b.TLS.RequireOCSP }),
	bridgeNumber("bridge_session_expiry_interval", 0, math.MaxUint32, "seconds", "4294967295",
		"With MQTT 5.0, how long the remote broker keeps the bridge's session after a "+
			"disconnect; 4294967295 means forever. With 0, messages that are in flight or "+
			"published during a disconnect are lost or duplicated.",
		func(b *Bridge) *uint32 { return &b.SessionExpiry }),
	bridgeBool("bridge_store_qos0", "false", "Queues QoS 0 messages like the others, so that they "+
		"survive an outage. They are sent at QoS 1, unless their topic line has QoS 0.",
		func(b *Bridge) *bool { return &b.StoreQoS0 }),
	{
		Name: "bridge_tcp_keepalive", Kind: Fields, Scope: PerBridge,
		Syntax: "IDLE INTERVAL COUNT",
		Doc: "Enables TCP keepalive. The first probe is sent after IDLE seconds of silence, then " +
			"one every INTERVAL seconds. After COUNT unanswered probes the connection is closed.",
		set: setTCPKeepAlive,
	},
	bridgeTime("bridge_tcp_user_timeout", 0, "milliseconds", "", "Closes the connection if the "+
		"remote host does not acknowledge sent data within this time; 0 for the system default. "+
		"Linux only.",
		func(b *Bridge) *time.Duration { return &b.TCPUserTimeout }),
	bridgeBool("bridge_tls_use_os_certs", "", "Accepts certificates from the CAs that the "+
		"operating system trusts. Default: true for port 8883 if the bridge has neither a CA nor "+
		"a pre-shared key, and otherwise false.",
		func(b *Bridge) *bool { return &b.TLS.UseOSCerts }),
	{
		Name: "bridge_tls_version", Kind: Text, Scope: PerBridge,
		Doc: "The minimum TLS version that the bridge accepts, with the same values as " +
			"tls_version.",
		set: func(t *target, v value) error {
			return t.setTLSVersion(&t.bridge.TLS.Version, v.text)
		},
	},
	{
		Name: "bridge_websockets_path", Kind: Text, Default: "/mqtt", Scope: PerBridge,
		Doc: "The path of the URL, with bridge_protocol websockets.",
		set: func(t *target, v value) error {
			if v.text[0] != '/' {
				return expected("a path that begins with /")
			}
			t.bridge.WebSocketPath = v.text
			return nil
		},
	},
	bridgeBool("cleansession", "false", "Uses a clean session on the remote broker. With false "+
		"the remote broker keeps subscriptions and messages until the bridge reconnects.",
		func(b *Bridge) *bool { return &b.CleanSession }),
	{
		Name: "connection", Kind: Fields, Scope: PerBridge, Repeated: true, Syntax: "NAME",
		Doc: "Starts a bridge, a connection to a remote broker. The bridge's options follow this " +
			"line. It needs at least address and topic.",
		set: setConnection,
	},
	bridgeTime("idle_timeout", 1, "seconds", "60", "The time without messages after which a "+
		"bridge with start_type lazy disconnects.",
		func(b *Bridge) *time.Duration { return &b.IdleTimeout }),
	bridgeNumber("keepalive_interval", 5, math.MaxUint16, "seconds", "60",
		"The time without packets after which the bridge sends a PINGREQ.",
		func(b *Bridge) *uint16 { return &b.KeepAlive }).lowest(),
	{
		Name: "local_cleansession", Kind: Bool, Scope: PerBridge,
		Doc: "Uses a clean session for the bridge on this broker. That session queues the " +
			"messages for the remote broker. Default: the value of cleansession.",
		set: func(t *target, v value) error {
			t.bridge.localClean = &v.on
			return nil
		},
	},
	bridgeString("local_clientid", "The bridge's client id on this broker. Default: local. "+
		"followed by the remote_clientid.",
		func(b *Bridge) *string { return &b.LocalClientID }),
	bridgeString("local_password", "The password for local_username.",
		func(b *Bridge) *string { return &b.LocalPassword }).hidden(),
	bridgeString("local_username", "The bridge's username on this broker. This user's access "+
		"rules apply to its messages.",
		func(b *Bridge) *string { return &b.LocalUsername }),
	bridgeString("notification_topic", "The topic on which the bridge publishes whether it is "+
		"connected. Default: $SYS/broker/connection/ID/state, where ID is the remote_clientid.",
		func(b *Bridge) *string { return &b.NotificationTopic }),
	bridgeBool("notifications", "true", "Publishes a retained message about the bridge on both "+
		"brokers: 1 when it is connected, 0 when it is not.",
		func(b *Bridge) *bool { return &b.Notifications }),
	bridgeBool("notifications_local_only", "false", "Publishes the bridge's connection state "+
		"only on this broker, and not on the remote one.",
		func(b *Bridge) *bool { return &b.NotificationsLocalOnly }),
	bridgeString("remote_clientid", "The bridge's client id on the remote broker. Default: "+
		"HOST.NAME, from the host name and the connection name. A cluster requires this option, "+
		"with the same value on all nodes.",
		func(b *Bridge) *string { return &b.RemoteClientID }).alias("clientid"),
	bridgeString("remote_password", "The password for remote_username.",
		func(b *Bridge) *string { return &b.RemotePassword }).alias("password").hidden(),
	bridgeText("remote_password_file", "A file with one line, which replaces remote_password. "+
		"It is read at each connect.",
		func(b *Bridge) *string { return &b.RemotePasswordFile }),
	bridgeString("remote_username", "The bridge's username on the remote broker.",
		func(b *Bridge) *string { return &b.RemoteUsername }).alias("username"),
	{
		Name: "restart_timeout", Kind: Fields, Default: "5 30", Scope: PerBridge,
		Syntax: "SECONDS, or BASE CAP [STABLE]",
		Doc: "How long the bridge waits before it reconnects. A single number is a constant " +
			"delay. With two numbers, the delay is random, and grows from about BASE seconds up " +
			"to CAP seconds. It returns to BASE after a connection that has lasted STABLE " +
			"seconds.",
		set: setRestart,
	},
	bridgeBool("round_robin", "false", "Treats all brokers in address alike: the bridge stays "+
		"with one until it fails, then moves to the next. With false the first is preferred, and "+
		"the bridge returns to it as soon as it can.",
		func(b *Bridge) *bool { return &b.RoundRobin }),
	{
		Name: "start_type", Kind: Word, Words: []string{"automatic", "lazy", "once"},
		Default: "automatic", Scope: PerBridge,
		Doc: "When the bridge connects. With automatic, it connects at startup and after every " +
			"disconnect. With lazy, it connects when as many messages are queued as the option " +
			"threshold says. With once, it connects only at startup.",
		set: func(t *target, v value) error {
			t.bridge.Start = map[string]BridgeStart{
				"automatic": StartAutomatic, "lazy": StartLazy, "once": StartOnce,
			}[v.text]
			return nil
		},
	},
	bridgeNumber("threshold", 1, math.MaxInt32, "messages", "10",
		"The number of queued messages at which a bridge with start_type lazy connects.",
		func(b *Bridge) *int { return &b.Threshold }).lowest(),
	{
		Name: "topic", Kind: Fields, Scope: PerBridge, Repeated: true,
		Syntax: "PATTERN [out, in or both [QOS [LOCAL REMOTE]]]",
		Doc: "The topics that the bridge forwards, and their direction; see docs/bridges.md. A " +
			"message keeps its QoS up to QOS, which is 1 by default. May be repeated.",
		set: setTopic,
	},
	bridgeBool("try_private", "true", "Tells the remote broker that the client is a bridge (only "+
		"3.1 and 3.1.1). Brokers that support this do not echo messages back, and keep the "+
		"retain flag. Other brokers may refuse the connection.",
		func(b *Bridge) *bool { return &b.TryPrivate }),
}

func bridgeText(name, doc string, field func(*Bridge) *string) Option {
	return Option{
		Name: name, Kind: Text, Scope: PerBridge, Doc: doc, set: func(t *target, v value) error {
			return setOnce(field(&t.bridge.Bridge), v.text)
		},
	}
}

// bridgeString returns the row of a text that is sent in MQTT packets.
func bridgeString(name, doc string, field func(*Bridge) *string) Option {
	o := bridgeText(name, doc, field)
	set := o.set
	o.set = func(t *target, v value) error {
		if !isString(v.text) {
			return expected("at most %d bytes, and no byte 0", math.MaxUint16)
		}
		return set(t, v)
	}
	return o
}

func bridgeBool(name, def, doc string, field func(*Bridge) *bool) Option {
	return Option{
		Name: name, Kind: Bool, Scope: PerBridge, Default: def, Doc: doc,
		set: func(t *target, v value) error {
			*field(&t.bridge.Bridge) = v.on
			return nil
		},
	}
}

func bridgeNumber[T integer](
	name string, low, high int64, unit, def, doc string, field func(*Bridge) *T,
) Option {
	return Option{
		Name: name, Kind: Number, Scope: PerBridge, Min: low, Max: high, Unit: unit, Default: def,
		Doc: doc,
		set: func(t *target, v value) error {
			*field(&t.bridge.Bridge) = T(v.number)
			return nil
		},
	}
}

// bridgeTime returns the row of a time that is written as a number of seconds or milliseconds.
func bridgeTime(
	name string, low int64, unit, def, doc string, field func(*Bridge) *time.Duration,
) Option {
	o := bridgeNumber(name, low, math.MaxInt32, unit, def, doc, field).lowest()
	o.set = func(t *target, v value) error {
		*field(&t.bridge.Bridge) = time.Duration(v.number) * map[string]time.Duration{
			"seconds": time.Second, "milliseconds": time.Millisecond,
		}[unit]
		return nil
	}
	return o
}

// hidden makes an option one whose value is never shown.
func (o Option) hidden() Option {
	o.secret = true
	return o
}
