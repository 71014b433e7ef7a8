package config

import (
	"slices"
	"strings"
	"time"
)

// globalOptions are the options of the broker, including those that per_listener_settings moves to
// the listeners.
var globalOptions = []Option{
	securityText("acl_file", "The ACL file; see docs/access.md. Without it, clients may do "+
		"everything. With an empty file they may do nothing.",
		func(s *security) *string { return &s.aclFile }),
	{
		Name: "allow_anonymous", Kind: Bool, Scope: Security, Default: "false",
		Doc: "Accepts clients without a username. If the configuration has no listener, the " +
			"default is true, and the broker listens only on the loopback addresses.",
		set: func(t *target, v value) error {
			t.security.anonymous = &v.on
			return nil
		},
	},
	brokerBool("allow_duplicate_messages", "false", "Sends an MQTT 3.1 or 3.1.1 client one copy "+
		"of a message for each of its matching subscriptions, as MQTT 5.0 clients always get. "+
		"With false, such a client gets a single copy, at the highest QoS of those subscriptions.",
		func(c *Config) *bool { return &c.AllowDuplicateMessages }),
	{
		Name: "allow_zero_length_clientid", Kind: Bool, Scope: Security, Default: "true",
		Doc: "Accepts clients with an empty client id. The broker assigns one.",
		set: func(t *target, v value) error {
			t.security.emptyID = &v.on
			return nil
		},
	},
	noEffect("auth_plugin_deny_special_chars", Global, Bool, "The characters + # / in a username "+
		"or client id never have a special meaning in a pattern, whatever the value is."),
	{
		Name: "auto_id_prefix", Kind: Text, Scope: Security, Default: defaultIDPrefix,
		Doc: "The prefix of generated client ids; at most 50 bytes.",
		set: func(t *target, v value) error { return setIDPrefix(t.security, v) },
	},
	noEffect("autosave_interval", Global, Number, "There is no need to save: with persistence "+
		"true everything is written immediately, and synced according to persistence_sync."),
	noEffect("autosave_on_changes", Global, Bool, "Unio writes every change immediately, so it "+
		"has no periodic save to configure."),
	brokerBool(
		"check_retain_source",
		"true",
		"Delivers a retained message only if the access rules still allow its publisher to "+
			"publish it.",
		func(c *Config) *bool { return &c.CheckRetainSource },
	),
	brokerText("clientid_prefixes",
		"Accepts only clients whose client id has this prefix; deprecated in Mosquitto.",
		func(c *Config) *string { return &c.ClientIDPrefix }),
	{
		Name: "connect_timeout", Kind: Number, Min: 1, Max: 3600, Unit: "seconds", Default: "10",
		Doc: "How long a new connection may take until its CONNECT is accepted. This time " +
			"includes the PROXY header, the TLS handshake, the WebSocket upgrade and AUTH " +
			"exchanges. A busy broker closes connections whose TLS handshake it has not begun in " +
			"this time. If it begins one late, the delay is added.",
		set: func(t *target, v value) error {
			t.cfg.ConnectTimeout = time.Duration(v.number) * time.Second
			return nil
		},
	},
	brokerBool("connection_messages", "true", "Logs each connect and disconnect.",
		func(c *Config) *bool { return &c.ConnectionMessages }),
	delayedMessages,
	brokerBool("enable_control_api", "false", "Answers requests about listeners and plugins that "+
		"clients publish to $CONTROL/broker/v1. acl_file or rules_file decide who may publish "+
		"there; without them all clients may.",
		func(c *Config) *bool { return &c.EnableControlAPI }),
	eventHistoryAge,
	eventHistoryInterval,
	eventHistorySize,
	brokerBool("explain_to_client", "false", "Tells 5.0 clients, in the reason string, which "+
		"rule in which file denied their request. This reveals file names and rules, so use it "+
		"only for debugging.",
		func(c *Config) *bool { return &c.ExplainToClient }),
	{
		Name: "flow_allow_hosts", Kind: Fields, Repeated: true,
		Syntax: "names, addresses, networks",
		Doc: "The local and private hosts that connectors and bridges created in the console or " +
			"through the API may reach, such as db.plant or 10.1.0.0/16.",
		set: setWords(func(c *Config) *[]string { return &c.FlowAllowHosts }),
	},
	brokerText(
		"flow_file",
		"A file with flows, which process messages and send the results to databases and other "+
			"systems; see docs/flows.md. It also defines streams and queues; see docs/streams.md.",
		func(c *Config) *string { return &c.FlowFile },
	),
	brokerText(
		"flow_key_file",
		"The file with the keys that encrypt the secrets of connectors and bridges created in the "+
			"console or through the API. Default: flow.key in persistence_location. The broker "+
			"creates it when needed. Backups do not include it.",
		func(c *Config) *string { return &c.FlowKeyFile },
	),
	brokerNumber("global_max_clients", NoLimit, 1<<31-1, "clients", "-1",
		"The maximum number of clients with a session, connected or not; 0 or -1 for no limit. "+
			"Further clients are refused with 0x89 (server busy), or before MQTT 5.0 with 3 "+
			"(server unavailable).",
		func(c *Config) *int { return &c.MaxClients }).lowest(),
	brokerNumber("global_max_connections", NoLimit, 1<<31-1, "connections", "-1",
		"The maximum number of connected clients across all listeners; 0 or -1 for no limit.",
		func(c *Config) *int { return &c.MaxConnections }).lowest(),
	{
		Name: "global_plugin", Kind: Text, Repeated: true,
		Doc: "Like plugin, but always for all listeners, even with per_listener_settings true.",
		set: func(t *target, v value) error {
			return setPlugin(t, &t.parser.security, broker, v.text)
		},
	},
	{
		Name: "include_dir", Kind: Text, Repeated: true,
		Doc: "Reads all files in a directory whose names end in .conf, in alphabetical order. In " +
			"an included file the line is ignored, with a warning.",
		set: func(t *target, v value) error { return t.include(v.text) },
	},
	{
		Name: "log_dest", Kind: Fields, Syntax: "stdout, stderr, syslog, topic, none or file PATH",
		Default: "stderr", Repeated: true,
		Doc: "The log destination. May be repeated. The value none clears earlier destinations. " +
			"topic publishes each line to $SYS/broker/log/E, W, N, I or M, depending on its " +
			"type; debug lines are not published.",
		set: setLogDest,
	},
	{
		Name: "log_facility", Kind: Number, Min: 0, Max: 7,
		Doc: "The syslog facility, from local0 to local7. Default: daemon.",
		set: func(t *target, v value) error {
			t.cfg.Log.Facility = int(v.number)
			return nil
		},
	},
	{
		Name: "log_format", Kind: Word, Words: []string{"text", "json"}, Default: "text",
		Doc: "The format of the log. With text, lines look as they do in Mosquitto. With json, " +
			"each line is an object with time, level and msg. An event of a client also has " +
			"event, client and, if they are known, user, address and listener. A failure also " +
			"has cause and reason, and names the responsible option and its value in option and " +
			"limit. See docs/reasons.md.",
		set: func(t *target, v value) error {
			t.cfg.Log.JSON = v.text == "json"
			return nil
		},
	},
	brokerBool("log_timestamp", "true", "Starts each log line with a timestamp.",
		func(c *Config) *bool { return &c.Log.Timestamp }),
	brokerText("log_timestamp_format", "The timestamp format, as in strftime(3). Default: Unix "+
		"time, or the date and time on a terminal.",
		func(c *Config) *string { return &c.Log.TimestampFormat }),
	{
		Name:     "log_type",
		Kind:     Word,
		Default:  "error warning notice information",
		Repeated: true,
		Words: []string{
			"all", "debug", "error", "information", "internal", "none", "notice",
			"subscribe", "unsubscribe", "warning", "websockets",
		},
		Doc: "The message types to log. May be repeated. The value none clears earlier types.",
		set: setLogType,
	},
	brokerNumber("max_connection_rate", 0, 1<<31-1, "connections", "0",
		"The number of connections that one address may open per second; further ones are closed "+
			"immediately. IPv6 addresses in the same /64 count as one address. 0 for no limit.",
		func(c *Config) *int { return &c.MaxConnectionRate }),
	maxDelayedBytes,
	maxDelayedMessages,
	brokerNumber("max_inflight_bytes", 0, 1<<31-1, "bytes", "0",
		"The maximum payload bytes of QoS 1 and 2 messages in flight to a client; 0 for no limit.",
		func(c *Config) *int64 { return &c.MaxInflightBytes }).lowest(),
	brokerNumber("max_inflight_messages", 0, 65535, "messages", "20",
		"The maximum number of unacknowledged QoS 1 and 2 messages to a client; 0 for the "+
			"protocol's limit. If this line is written, or the program runs under the name "+
			"mosquitto, the value is also the Receive Maximum, which limits what a 5.0 client "+
			"sends. Otherwise that is 65,535, or one for each 4 KiB of memory_limit if that is "+
			"less, but at least 1,024. Without this line, the window of a bridge with MQTT 5.0 "+
			"grows to 1,024.",
		func(c *Config) *uint16 { return &c.MaxInflightMessages }).lowest(),
	brokerNumber("max_keepalive", 0, 65535, "seconds", "0",
		"The maximum keep alive; 0 for no limit. If a client asks for more, or for none, the "+
			"broker tells a 5.0 client to use this value, and refuses an older client.",
		func(c *Config) *uint16 { return &c.MaxKeepAlive }),
	brokerNumber("max_packet_size", 20, 1<<31-1, "bytes", "2000000",
		"The largest packet that the broker accepts. It is announced to 5.0 clients. A larger "+
			"packet closes the connection. MQTT allows at most 268435460 bytes.",
		func(c *Config) *uint32 { return &c.MaxPacketSize }),
	brokerNumber("max_queued_bytes", 0, 1<<31-1, "bytes", "0",
		"The maximum payload bytes queued for one client; 0 for no limit. Messages above the "+
			"limit are dropped.",
		func(c *Config) *int64 { return &c.MaxQueuedBytes }).lowest(),
	brokerNumber("max_queued_messages", 0, 1<<31-1, "messages", "",
		"The maximum number of messages queued for one client, in addition to those in flight; 0 "+
			"for no limit. Messages above the limit are dropped. Without this line, a queue takes "+
			"each QoS 1 and 2 message while there is room: see docs/concepts.md.",
		func(c *Config) *int { return &c.MaxQueuedMessages }).lowest(),
	brokerNumber("max_shared_subscriptions", 0, 1<<31-1, "subscriptions", "1000",
		"The number of shared subscriptions ($share) that one session may have; 0 for no limit. "+
			"Further ones are refused with 0x97 (quota exceeded), or before MQTT 5.0 with 0x80. "+
			"They also count towards max_subscriptions. The limit exists because each group "+
			"gets every matching message, so a client in many groups makes each message "+
			"expensive.",
		func(c *Config) *int { return &c.MaxSharedSubscriptions }),
	brokerNumber("max_subscriptions", 0, 1<<31-1, "subscriptions", "10000",
		"The number of subscriptions that one session may have, connected or not; 0 for no "+
			"limit. Further ones are refused with 0x97 (quota exceeded), or before MQTT 5.0 "+
			"with 0x80. Existing subscriptions can still be replaced. Mosquitto has no limit.",
		func(c *Config) *int { return &c.MaxSubscriptions }),
	brokerNumber("max_unauthenticated_connections", 0, 1<<31-1, "connections", "10000",
		"The maximum number of connections whose CONNECT is not yet accepted, including those in "+
			"an AUTH exchange; further ones are closed immediately. 0 for no limit.",
		func(c *Config) *int { return &c.MaxUnauthenticated }),
	brokerNumber("memory_limit", 0, 1<<53, "bytes", "0", "The maximum size of the broker's "+
		"heap; 0 for no limit. It must be at least 8 MB, or 16 MB with persistence, or 32 MB in "+
		"a cluster. When seven eighths of the limit are in use, the broker stops the queues of "+
		"clients from growing. It then drops a QoS 0 message if more than 32 KiB are already "+
		"queued for the client, and a QoS 1 or 2 message if the client already has the maximum "+
		"number in flight. It refuses a message that it would have to store with 0x97 (quota "+
		"exceeded), or before MQTT 5.0 by not acknowledging it, although connected subscribers "+
		"still get such a message at QoS 0. It disconnects a client that sends a packet of more "+
		"than 64 KiB, also with 0x97. When the whole limit is in use, it refuses new clients "+
		"with 0x97, or before MQTT 5.0 with 3 (server unavailable). Near the limit, the broker "+
		"also collects garbage more often.",
		func(c *Config) *int64 { return &c.MemoryLimit }),
	brokerNumber("message_size_limit", 0, 268435455, "bytes", "0",
		"The largest payload that is accepted; 0 for no limit except max_packet_size. A message "+
			"with a larger payload is acknowledged and dropped. A CONNECT with a larger will is "+
			"refused.",
		func(c *Config) *uint32 { return &c.MessageSizeLimit }),
	noEffect("packet_buffer_size", Global, Number,
		"Unio chooses the size of its buffers itself.").alias("websockets_headers_size"),
	securityText("password_file", "A file with usernames and password hashes; unio passwd "+
		"creates it. A client with a username is accepted only if the file has that name and the "+
		"password is correct.",
		func(s *security) *string { return &s.passwordFile }),
	{
		Name: "per_listener_settings", Kind: Bool, Default: "false",
		Doc: "Makes the options of the scope \"broker or listener\" apply to the listener above " +
			"them. This line must be above those options.",
		set: func(t *target, v value) error { return t.perListener(v.on) },
	},
	brokerBool("persistence", "", "Keeps sessions, subscriptions, queued messages and retained "+
		"messages on disk. With false they are only in memory, and are lost when the broker "+
		"stops. Default: true, but false under the name mosquitto and in a Go program that "+
		"embeds the broker. See docs/concepts.md.",
		func(c *Config) *bool { return &c.Persistence }).fixed().alias("retained_persistence"),
	{
		Name: "persistence_file", Kind: Text, Default: "mosquitto.db", Fixed: true,
		Doc: "The name of Mosquitto's database file in persistence_location. Unio stores its " +
			"own data in a directory next to that file, whose name is the file's name followed " +
			"by .unio. Unio never changes Mosquitto's file, and only unio migrate reads it.",
		set: func(t *target, v value) error {
			t.cfg.PersistenceFile = v.text
			return nil
		},
	},
	brokerNumber("persistence_lazy_sync", 1, 3600, "seconds", "15",
		"How long stored data that nobody was promised may stay without a sync, such as a "+
			"retained message at QoS 0, or the note that a message was delivered. A power cut "+
			"can lose that much of it, and kill -9 one second. A lower value wears an SD card "+
			"faster.",
		func(c *Config) *int { return &c.PersistenceLazySync }).fixed(),
	brokerText("persistence_location", "The data directory. Default: the working directory "+
		"with the line persistence true, and without a persistence line a folder for this "+
		"configuration that the start names. The environment variable "+
		"MOSQUITTO_PERSISTENCE_LOCATION overrides it. Only one broker at a time can use the "+
		"directory.",
		func(c *Config) *string { return &c.PersistenceLocation }).fixed(),
	brokerNumber("persistence_reserve", 1_000_000, 1<<53, "bytes", "",
		"How much space must stay free on the volume of persistence_location. When less is "+
			"free, the broker refuses new sessions and messages that must be stored, until the "+
			"free space is 25 % above this value. Default: 64 MiB, or half of a volume that is "+
			"smaller than 128 MiB. If the value is too small, the volume can fill up "+
			"completely, and then clients cannot resume their sessions either.",
		func(c *Config) *int64 { return &c.PersistenceReserve }).fixed(),
	{
		Name: "persistence_sync", Kind: Fields, Syntax: "always, interval MS or never",
		Default: "always", Fixed: true,
		Doc: "When the broker syncs its data to disk. With always, it syncs before it " +
			"acknowledges anything, so neither kill -9 nor a power cut loses acknowledged data. " +
			"With interval MS, it syncs every MS milliseconds, from 1 to 60000. A power cut can " +
			"then lose what was acknowledged since the last sync, but kill -9 loses nothing. " +
			"With never, the operating system decides when to sync, often after 30 s, and the " +
			"risk is the same as with an interval.",
		set: func(t *target, v value) error { return setPersistenceSync(t.cfg, v.text) },
	},
	{
		Name: "persistent_client_expiration", Kind: Duration,
		Doc: "The maximum time that an offline client's session is kept. Default: as long as the " +
			"client requested.",
		set: func(t *target, v value) error {
			t.cfg.PersistentClientExpiration = time.Duration(v.number) * time.Second
			return nil
		},
	},
	brokerText("pid_file", "A file to which the broker writes its process id. At shutdown the "+
		"broker removes the file, or empties it if its user may not remove it. When it runs as "+
		"root, the broker refuses a symlink at this path.",
		func(c *Config) *string { return &c.PIDFile }).fixed(),
	{
		Name: "plugin", Kind: Text, Scope: Security, Repeated: true,
		Aliases: []string{"auth_plugin"},
		Doc: "One of Mosquitto's own plugins, which are built in: mosquitto_dynamic_security, " +
			"mosquitto_acl_file, mosquitto_password_file, mosquitto_sparkplug_aware (see " +
			"docs/flows.md), mosquitto_connection_state, mosquitto_message_timestamp, " +
			"mosquitto_wildcard_temp (see docs/messaging.md), or mosquitto_persist_sqlite, which " +
			"means persistence true. The value is the path of the plugin's file, but only its " +
			"name matters, and no file is loaded. With any other plugin the broker does not " +
			"start, and the exit status is 13.",
		set: func(t *target, v value) error {
			section := broker
			if t.separate {
				section = t.cur.number
			}
			return setPlugin(t, t.security, section, v.text)
		},
	},
	{
		Name: "plugin_load", Kind: Fields, Syntax: "NAME PATH", Repeated: true,
		Doc: "Like plugin, but only for the listeners that name it with plugin_use.",
		set: setPluginLoad,
	},
	{
		Name: "plugin_opt_*", Kind: Text, Aliases: []string{"auth_opt_*"},
		Doc: "An option of the plugin above this line. mosquitto_dynamic_security takes " +
			"config_file and password_init_file; see docs/dynamic-security.md. " +
			"mosquitto_acl_file takes acl_file, and mosquitto_password_file takes " +
			"password_file. For mosquitto_persist_sqlite, sync off means persistence_sync " +
			"never, and the directory of db_file becomes persistence_location, unless those two " +
			"options are set themselves. Other values of sync change nothing. flush_period and " +
			"page_size have no effect, because everything is written immediately.",
		set: setPluginOption,
	},
	{
		Name: "plugin_use", Kind: Text, Scope: PerListener, Repeated: true,
		Doc: "Uses a plugin from a plugin_load line for this listener.",
		set: setPluginUse,
	},
	securityText("psk_file", "A file with the identities and keys for listeners with psk_hint. "+
		"Each line is IDENTITY:KEY, with the key in hexadecimal.",
		func(s *security) *string { return &s.pskFile }),
	brokerBool("message_sender", "false", "Adds the user properties sender-clientid and, after a "+
		"verified login, sender-username to the messages that MQTT 5.0 clients receive. A "+
		"publisher cannot forge them. See docs/messaging.md.",
		func(c *Config) *bool { return &c.MessageSender }),
	topicMetrics,
	brokerBool("message_timestamp", "false", "Adds the user property timestamp, with the time of "+
		"arrival, to the messages that MQTT 5.0 clients receive.",
		func(c *Config) *bool { return &c.MessageTimestamp }),
	brokerBool("presence", "false", "Publishes a message whenever a client connects or "+
		"disconnects, and keeps the current state of each client in a retained message. See "+
		"docs/messaging.md.",
		func(c *Config) *bool { return &c.Presence }).fixed(),
	{
		Name: "queue_full", Kind: Word, Words: []string{"newest", "oldest"},
		Doc: "Which message the broker drops when a client's queue is full: the new message, or " +
			"the oldest one in the queue. Without this line, it drops the new one at a limit " +
			"that you have set, and the oldest when a queue has run out of room.",
		set: func(t *target, v value) error {
			t.cfg.DropOldest, t.cfg.DropNewest = v.text == "oldest", v.text == "newest"
			return nil
		},
	},
	{
		Name: "shared_strategy", Kind: Fields, Syntax: sharedSyntax, Repeated: true,
		Doc: "How the shared subscriptions of a group choose the member that gets a message. " +
			"With round_robin, the members take turns. With topic, one member gets all messages " +
			"of a topic, and with client, all messages of a publisher. The group name * stands " +
			"for all groups without a line of their own.",
		set: setSharedStrategy,
	},
	brokerBool("queue_qos0_messages", "false",
		"Also queues QoS 0 messages for offline clients.",
		func(c *Config) *bool { return &c.QueueQoS0Messages }),
	brokerBool("refuse_denied_will", "false", "Refuses a client whose will is denied by acl_file "+
		"or dynamic security. Otherwise it is accepted, as in Mosquitto, and the will is dropped.",
		func(c *Config) *bool { return &c.RefuseDeniedWill }),
	brokerBool("retain_available", "true",
		"Supports retained messages. With false, a client that publishes one is disconnected.",
		func(c *Config) *bool { return &c.RetainAvailable }),
	{
		Name: "retain_expiry_interval", Kind: Number, Min: 0, Max: 1 << 24, Unit: "minutes",
		Default: "0",
		Doc: "How often the broker removes expired retained messages from its store; 0 for " +
			"never. An expired message is never delivered, whatever this value is.",
		set: func(t *target, v value) error {
			t.cfg.RetainExpiryInterval = time.Duration(v.number) * time.Minute
			return nil
		},
	},
	noEffect("retry_interval", Global, Number, "Mosquitto has removed this option too. Messages "+
		"are resent only after a reconnect [MQTT-4.4.0-1]."),
	securityText("rules_file", "A file with conditional access rules; see docs/rules.md. If "+
		"there is also an acl_file, a client may do only what both allow.",
		func(s *security) *string { return &s.rulesFile }),
	brokerBool("set_tcp_nodelay", "true",
		"Disables Nagle's algorithm on client connections. Mosquitto's default is false.",
		func(c *Config) *bool { return &c.SetTCPNoDelay }),
	noEffect("store_clean_interval", Global, Number, "Mosquitto has removed this option too, "+
		"and Unio cleans up its store by itself."),
	{
		Name: "sys_interval", Kind: Number, Min: 0, Max: 65535, Unit: "seconds", Default: "10",
		Doc: "How often the broker updates the $SYS topics; 0 turns the updates off.",
		set: func(t *target, v value) error {
			t.cfg.SysInterval = time.Duration(v.number) * time.Second
			return nil
		},
	},
	{
		Name: "tenant_allow_hosts", Kind: Fields, Repeated: true,
		Syntax: "names, addresses, networks",
		Doc: "The local and private hosts that the connectors of tenants may reach. " +
			"flow_allow_hosts does not apply to them.",
		set: setWords(func(c *Config) *[]string { return &c.TenantAllowHosts }),
	},
	brokerBool("tenant_response_topics", "false", "Adds a tenant's prefix to the Response Topic "+
		"of each message that its clients publish, and removes the prefix from the messages "+
		"that they receive. A service outside the tenant can then answer their requests.",
		func(c *Config) *bool { return &c.TenantResponseTopics }),
	brokerBool("things", "false", "Enables the device services of AWS IoT: registry, policies, "+
		"shadows, jobs and provisioning. See docs/things.md.",
		func(c *Config) *bool { return &c.Things }).fixed(),
	brokerBool("upgrade_outgoing_qos", "false", "Delivers a message with the QoS of the "+
		"subscription, even if it was published with a lower one. MQTT does not allow this.",
		func(c *Config) *bool { return &c.UpgradeOutgoingQoS }),
	{
		Name: "user", Kind: Text, Default: defaultUser,
		Doc: "The system user that the broker runs as if root starts it. The broker changes to " +
			"this user and its groups before it accepts connections. The environment variables " +
			"PUID and PGID override the user and the group. Without this option and PUID, a " +
			"broker whose configuration and store belong to one ordinary user runs as that user, " +
			"unless it is started under the name mosquitto. " +
			"If the default user mosquitto does " +
			"not exist, the broker runs as the user nobody, but any other user that does not " +
			"exist is an error. With the value root, the broker stays root.",
		set: func(t *target, v value) error {
			if !t.first {
				return problem("is given twice; it can have one value only")
			}
			t.cfg.User = v.text
			return nil
		},
		Fixed: true,
	},
	noEffect("websockets_log_level", Global, Number,
		"It sets the log level of libwebsockets, which Unio does not use."),
}

// defaultIDPrefix is the beginning of the client ids that the broker generates. maxIDPrefix is the
// greatest length of another prefix, in bytes; it is Mosquitto's limit.
const (
	defaultIDPrefix = "auto-"
	maxIDPrefix     = 50
)

// defaultUser is the user that the broker changes to when root starts it.
const defaultUser = "mosquitto"

// setIDPrefix handles auto_id_prefix and listener_auto_id_prefix.
func setIDPrefix(s *security, v value) error {
	if len(v.text) > maxIDPrefix {
		return expected("at most %d bytes, not %d", maxIDPrefix, len(v.text))
	}
	return setOnce(&s.idPrefix, v.text)
}

const sharedSyntax = "GROUP, and round_robin, topic or client"

func setSharedStrategy(t *target, v value) error {
	group, strategy := cutWord(v.text)
	switch {
	case !slices.Contains([]string{"round_robin", "topic", "client"}, strategy):
		return expected(sharedSyntax)
	case strings.ContainsAny(group, "/+#"):
		return expected("only the GROUP of $share/GROUP/FILTER, not %q", group)
	case t.cfg.SharedStrategies[group] != "":
		return expected("one line for the group %s", group)
	case t.cfg.SharedStrategies == nil:
		t.cfg.SharedStrategies = make(map[string]string)
	}
	t.cfg.SharedStrategies[group] = strategy
	return nil
}
