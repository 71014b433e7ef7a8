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
		Doc: "The broker to connect to. Without a port it is 1883, also with TLS. An IPv6 " +
			"address is written in brackets: [2001:db8::1]:1883. Blanks separate several " +
			"brokers. The bridge is connected to one of them at a time: see round_robin.",
		set: setAddress,
	},
	bridgeText("bridge_alpn", "The protocol that the bridge asks for during the TLS handshake "+
		"(ALPN), for example x-amzn-mqtt-ca for port 443 of AWS IoT.",
		func(b *Bridge) *string { return &b.TLS.ALPN }),
	bridgeBool("bridge_attempt_unsubscribe", "true", "Unsubscribes at the other broker from all "+
		"topics with the direction out. This ends a subscription from a time when the direction "+
		"was in or both.",
		func(b *Bridge) *bool { return &b.AttemptUnsubscribe }),
	{
		Name: "bridge_bind_address", Kind: Text, Scope: PerBridge,
		Doc: "The IP address of this machine from which the bridge connects.",
		set: setBindAddress,
	},
	bridgeText("bridge_cafile", "A PEM file with the authorities that the certificate of the "+
		"other broker may come from. This option, bridge_capath, bridge_tls_use_os_certs and "+
		"bridge_identity switch TLS on.",
		func(b *Bridge) *string { return &b.TLS.CAFile }),
	bridgeText("bridge_capath", "A folder with such files. The names of the files are as for "+
		"capath.",
		func(b *Bridge) *string { return &b.TLS.CAPath }),
	bridgeText("bridge_certfile", "A PEM file with the certificate of the bridge, if the other "+
		"broker wants one.",
		func(b *Bridge) *string { return &b.TLS.CertFile }),
	bridgeText("bridge_ciphers", "Like ciphers, for the bridge.",
		func(b *Bridge) *string { return &b.TLS.Ciphers }),
	bridgeText("bridge_ciphers_tls1.3", "Like ciphers_tls1.3, for the bridge.",
		func(b *Bridge) *string { return &b.TLS.Ciphers13 }),
	bridgeText("bridge_identity", "The identity of the bridge for TLS with a pre-shared key. "+
		"bridge_psk is the key.",
		func(b *Bridge) *string { return &b.TLS.PSKIdentity }),
	bridgeBool("bridge_insecure", "false", "Accepts a certificate that is for another host name. "+
		"Then somebody else can pretend to be the other broker.",
		func(b *Bridge) *bool { return &b.TLS.Insecure }),
	bridgeText("bridge_keyfile", "A PEM file with the private key for bridge_certfile, not "+
		"encrypted.",
		func(b *Bridge) *string { return &b.TLS.KeyFile }),
	bridgeNumber("bridge_max_inflight_qos2", 0, math.MaxUint16, "messages", "0",
		"The number of QoS 2 messages to the other broker that are in flight at most. 0 "+
			"for one before 5.0, and with 5.0 for as many as the other broker allows. More are "+
			"faster, but Mosquitto 2.0 discards those beyond its max_inflight_messages.",
		func(b *Bridge) *int { return &b.MaxInflightQoS2 }),
	bridgeNumber("bridge_max_message_rate", 0, 1_000_000, "messages", "0",
		"The number of messages that the bridge sends in a second at most; 0 for no limit. The "+
			"others wait.",
		func(b *Bridge) *int { return &b.MaxMessageRate }),
	bridgeNumber("bridge_max_packet_size", 0, math.MaxInt32, "bytes", "0",
		"The largest packet that the bridge sends; 0 for no limit. Larger messages are dropped. "+
			"With 5.0 the limit of the other broker applies, too.",
		func(b *Bridge) *uint32 { return &b.MaxPacketSize }).lowest(),
	bridgeNumber("bridge_max_payload_size", 0, math.MaxInt32, "bytes", "0",
		"The largest payload that the bridge sends; 0 for no limit. Larger messages are dropped.",
		func(b *Bridge) *int { return &b.MaxPayloadSize }),
	bridgeNumber("bridge_max_queued_messages", -1, math.MaxInt32, "messages", "-1",
		"The number of QoS 1 and 2 messages that wait for the other broker at most; 0 for no "+
			"limit. -1 for max_queued_messages, or, with persistence and without a line for that "+
			"option, for 1000000 messages and 1 GiB. See bridge_queue_full.",
		func(b *Bridge) *int { return &b.MaxQueuedMessages }),
	bridgeNumber("bridge_max_topic_alias", 0, math.MaxUint16, "aliases", "10",
		"The number of topic aliases that the other broker may use, with 5.0; 0 for none.",
		func(b *Bridge) *uint16 { return &b.MaxTopicAlias }),
	bridgeNumber("bridge_max_topic_length", 0, math.MaxUint16, "bytes", "0",
		"The longest topic that the bridge sends, as the other broker sees it; 0 for no limit. "+
			"Other messages are dropped. The prefix $aws/rules/NAME/ does not count.",
		func(b *Bridge) *int { return &b.MaxTopicLength }),
	bridgeNumber("bridge_max_topic_levels", 0, math.MaxUint16, "levels", "0",
		"Like bridge_max_topic_length, for the number of levels.",
		func(b *Bridge) *int { return &b.MaxTopicLevels }),
	bridgeBool("bridge_mptcp", "false", "Connects with Multipath TCP, if both machines support "+
		"it, and otherwise with plain TCP.",
		func(b *Bridge) *bool { return &b.MPTCP }),
	bridgeBool("bridge_outgoing_retain", "true", "Keeps the retain flag of messages to the other "+
		"broker. With false they are sent without it, for brokers that refuse retained messages.",
		func(b *Bridge) *bool { return &b.OutgoingRetain }),
	{
		Name: "bridge_preset", Kind: Word, Words: []string{"aws", "azure", "emqx", "hivemq"},
		Scope: PerBridge,
		Doc: "Sets options of the bridge so that it does nothing that this service refuses; " +
			"docs/bridges.md lists them. Lines for these options are stronger.",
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
		Words: []string{"mqttv31", "mqttv311", "mqttv50"}, Default: "mqttv311",
		Doc: "The version of MQTT for the other broker: 3.1, 3.1.1 or 5.0.",
		set: func(t *target, v value) error {
			t.bridge.Version = map[string]byte{"mqttv31": 3, "mqttv311": 4, "mqttv50": 5}[v.text]
			return nil
		},
	},
	{
		Name: "bridge_psk", Kind: Text, Scope: PerBridge, secret: true,
		Doc: "The pre-shared key for bridge_identity, in hexadecimal.",
		set: setBridgePSK,
	},
	{
		Name: "bridge_queue_full", Kind: Word, Words: []string{"drop", "refuse"}, Default: "drop",
		Scope: PerBridge,
		Doc: "What happens to a message at QoS 1 or 2 if the queue of the bridge is full. drop: " +
			"the bridge does not get it, and everybody else does. refuse: the broker does not " +
			"accept it from its publisher, who may send it again later.",
		set: func(t *target, v value) error {
			t.bridge.RefuseWhenFull = v.text == "refuse"
			return nil
		},
	},
	bridgeNumber("bridge_receive_maximum", 1, math.MaxUint16, "messages", "",
		"The number of QoS 1 and 2 messages that the other broker may send without an "+
			"acknowledgement, with 5.0. Without it the value of max_inflight_messages.",
		func(b *Bridge) *uint16 { return &b.ReceiveMaximum }),
	{
		Name: "bridge_reload_type", Kind: Word, Words: []string{"lazy", "immediate"},
		Default: "lazy", Scope: PerBridge,
		Doc: "When changes from a reload apply to a bridge that is connected. immediate: the " +
			"bridge connects again at once. lazy: when it connects the next time.",
		set: func(t *target, v value) error {
			t.bridge.ReloadNow = v.text == "immediate"
			return nil
		},
	},
	bridgeBool("bridge_require_ocsp", "false", "Connects only if the other broker proves with an "+
		"OCSP response that its certificate is not revoked.",
		func(b *Bridge) *bool { return &b.TLS.RequireOCSP }),
	bridgeNumber("bridge_session_expiry_interval", 0, math.MaxUint32, "seconds", "4294967295",
		"How long the other broker keeps the session after the connection has ended, with 5.0; "+
			"4294967295 for ever. With 0 the messages of that time are lost, or arrive twice.",
		func(b *Bridge) *uint32 { return &b.SessionExpiry }),
	{
		Name: "bridge_tcp_keepalive", Kind: Fields, Scope: PerBridge,
		Syntax: "IDLE INTERVAL COUNT",
		Doc: "Finds a dead connection by TCP's own probes. The first probe is sent after IDLE " +
			"seconds of silence, and further ones every INTERVAL seconds. After COUNT probes " +
			"without an answer the connection ends.",
		set: setTCPKeepAlive,
	},
	bridgeTime("bridge_tcp_user_timeout", 0, "milliseconds", "", "Ends the connection if the "+
		"other machine does not confirm sent data within this time; 0 for the system's time. "+
		"Only on Linux.",
		func(b *Bridge) *time.Duration { return &b.TCPUserTimeout }),
	bridgeBool("bridge_tls_use_os_certs", "false", "Accepts certificates from the authorities "+
		"that the operating system trusts.",
		func(b *Bridge) *bool { return &b.TLS.UseOSCerts }),
	{
		Name: "bridge_tls_version", Kind: Text, Scope: PerBridge,
		Doc: "Like tls_version, for the bridge.",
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
	bridgeBool("cleansession", "false", "Ends the session at the other broker when the connection "+
		"ends. With false the other broker keeps subscriptions and messages until the bridge is "+
		"back.",
		func(b *Bridge) *bool { return &b.CleanSession }),
	{
		Name: "connection", Kind: Fields, Scope: PerBridge, Repeated: true, Syntax: "NAME",
		Doc: "Begins a bridge, which is a connection to another broker. The options of the " +
			"bridge follow this line. It needs at least address and topic.",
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
		Doc: "Like cleansession, for the session of the bridge at this broker, which holds the " +
			"messages that wait for the other broker. Without it the value of cleansession.",
		set: func(t *target, v value) error {
			t.bridge.localClean = &v.on
			return nil
		},
	},
	bridgeString("local_clientid", "The client id of the bridge at this broker. Without it local. "+
		"and the remote_clientid.",
		func(b *Bridge) *string { return &b.LocalClientID }),
	bridgeString("local_password", "The password for local_username.",
		func(b *Bridge) *string { return &b.LocalPassword }).hidden(),
	bridgeString("local_username", "The user name of the bridge at this broker. The access rules "+
		"for this user apply to its messages.",
		func(b *Bridge) *string { return &b.LocalUsername }),
	bridgeString("notification_topic", "The topic for notifications. Without it "+
		"$SYS/broker/connection/ID/state, where ID is the remote_clientid.",
		func(b *Bridge) *string { return &b.NotificationTopic }),
	bridgeBool("notifications", "true", "Publishes a retained message about the bridge at both "+
		"brokers: 1 when it is connected, 0 when it is not.",
		func(b *Bridge) *bool { return &b.Notifications }),
	bridgeBool("notifications_local_only", "false", "Publishes notifications only at this broker.",
		func(b *Bridge) *bool { return &b.NotificationsLocalOnly }),
	bridgeString("remote_clientid", "The client id of the bridge at the other broker. Without it "+
		"HOST.NAME: the host name of this machine and the name of the connection. A cluster needs the "+
		"line, the same on all machines.",
		func(b *Bridge) *string { return &b.RemoteClientID }).alias("clientid"),
	bridgeString("remote_password", "The password for remote_username.",
		func(b *Bridge) *string { return &b.RemotePassword }).alias("password").hidden(),
	bridgeString("remote_username", "The user name of the bridge at the other broker.",
		func(b *Bridge) *string { return &b.RemoteUsername }).alias("username"),
	{
		Name: "restart_timeout", Kind: Fields, Default: "5 30", Scope: PerBridge,
		Syntax: "SECONDS, or BASE CAP [STABLE]",
		Doc: "The delay before the bridge connects again. With one number it is always the same. " +
			"With two it is random: at first about BASE seconds, then more each time, up to CAP. " +
			"It begins at BASE again after a connection that has lasted STABLE seconds.",
		set: setRestart,
	},
	bridgeBool("round_robin", "false", "Treats all brokers of address alike: the bridge stays "+
		"connected to one until that fails, and then takes the next one. With false the first "+
		"one is preferred, and the bridge goes back to it as soon as it can.",
		func(b *Bridge) *bool { return &b.RoundRobin }),
	{
		Name: "start_type", Kind: Word, Words: []string{"automatic", "lazy", "once"},
		Default: "automatic", Scope: PerBridge,
		Doc: "When the bridge connects. automatic: at the start, and again whenever the " +
			"connection has ended. lazy: when threshold messages wait for the other broker. " +
			"once: only at the start.",
		set: func(t *target, v value) error {
			t.bridge.Start = map[string]BridgeStart{
				"automatic": StartAutomatic, "lazy": StartLazy, "once": StartOnce,
			}[v.text]
			return nil
		},
	},
	bridgeNumber("threshold", 1, math.MaxInt32, "messages", "10",
		"The number of waiting messages at which a bridge with start_type lazy connects.",
		func(b *Bridge) *int { return &b.Threshold }).lowest(),
	{
		Name: "topic", Kind: Fields, Scope: PerBridge, Repeated: true,
		Syntax: "PATTERN [out, in or both [QOS [LOCAL REMOTE]]]",
		Doc: "The topics of messages that cross the bridge, and their direction; docs/bridges.md " +
			"describes it. Several lines add up.",
		set: setTopic,
	},
	bridgeBool("try_private", "true", "Tells the other broker that the client is a bridge (only "+
		"3.1 and 3.1.1). Brokers that know this send no message back to its sender, and keep the "+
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
