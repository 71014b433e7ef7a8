package config

import "net"

// listenerOptions are the options of one listener.
var listenerOptions = []Option{
	{
		Name: "accept_protocol_versions", Kind: Fields, Scope: PerListener,
		Syntax: "a list of 3 (MQTT 3.1), 4 (3.1.1) and 5 (5.0), such as 4, 5",
		Doc: "The accepted protocol versions. Default: all. A client with another version is " +
			"refused with the matching reason code.",
		set: setVersions,
	},
	listenerText("acme_cache", "The directory for the account and certificates of acme_domain. "+
		"Default: acme in persistence_location.",
		func(l *Listener) *string { return &l.TLS.ACME.Cache }).fixed(),
	listenerText("acme_directory", "The directory URL of another ACME certificate authority.",
		func(l *Listener) *string { return &l.TLS.ACME.Directory }).fixed(),
	{
		Name: "acme_domain", Kind: Text, Scope: PerListener, Repeated: true,
		Doc: "A domain name of this broker. The broker gets a certificate for it from Let's " +
			"Encrypt, or from acme_directory, and renews it. May be repeated. The CA connects to " +
			"port 443 of that name, so these connections must reach the listener.",
		set: func(t *target, v value) error {
			t.section.TLS.ACME.Domains = append(t.section.TLS.ACME.Domains, v.text)
			return nil
		},
		Fixed: true,
	},
	listenerText("acme_email",
		"The contact address that the CA notifies of problems.",
		func(l *Listener) *string { return &l.TLS.ACME.Email }).fixed(),
	{
		Name: "admin_listener", Kind: Fields, Scope: PerListener, Repeated: true,
		Syntax: "PORT [ADDRESS], 0 PATH for a Unix socket, or off",
		Doc: "The listener for operators: the console, the API, metrics and unio's commands. " +
			"Without an address it listens on 127.0.0.1 only. The unio command adds port 9883 on " +
			"127.0.0.1 unless a line names a port, and a Unix socket for its own commands unless " +
			"a line names a socket. With off it adds neither, and opens only what other lines " +
			"name. The TLS options, max_connections and unix_socket_mode may follow this line.",
		set:   setAdminListener,
		Fixed: true,
	},
	{
		Name: "bind_address", Kind: Text, Scope: PerListener,
		Doc: "The address of the listener that port configures; deprecated, use listener.",
		set: func(t *target, v value) error {
			t.useDefaultSection()
			return setOnce(&t.section.Address, v.text)
		},
		Fixed: true,
	},
	listenerText("bind_interface", "Listens only on one network interface, whatever its "+
		"addresses are. Linux only; on other systems the broker does not start.",
		func(l *Listener) *string { return &l.BindInterface }).fixed(),
	listenerText("cafile", "A PEM file with the CA certificates that sign client certificates.",
		func(l *Listener) *string { return &l.TLS.CAFile }),
	listenerText("capath", "A directory of such files. The broker reads every file whose name "+
		"ends in .pem, .crt or .cer, and those named by OpenSSL's rehash.",
		func(l *Listener) *string { return &l.TLS.CAPath }),
	listenerText("certfile", "A PEM file with the broker's certificate, followed by any "+
		"intermediate certificates. With keyfile it enables TLS. If the file has only one "+
		"certificate, the broker also sends its issuers from cafile and capath. The file is "+
		"reloaded when it changes.",
		func(l *Listener) *string { return &l.TLS.CertFile }),
	listenerText("ciphers", "The cipher suites for TLS 1.2 and pre-shared keys, as a "+
		"colon-separated list of OpenSSL names. Default: all secure suites.",
		func(l *Listener) *string { return &l.TLS.Ciphers }),
	listenerText("ciphers_tls1.3", "The cipher suites for TLS 1.3. All three are always in use, "+
		"because they are equally safe. A shorter list gives a warning.",
		func(l *Listener) *string { return &l.TLS.Ciphers13 }),
	listenerText("crlfile", "A file with certificate revocation lists (CRLs). Clients with a "+
		"revoked certificate are refused. Once a CRL expires, all clients with a certificate "+
		"from its issuer are refused.",
		func(l *Listener) *string { return &l.TLS.CRLFile }),
	noEffect("dhparamfile", PerListener, Text, "Mosquitto no longer uses it either."),
	listenerBool("disable_client_cert_date_checks", "false",
		"Accepts client certificates that are expired or not valid yet.",
		func(l *Listener) *bool { return &l.TLS.NoDateChecks }),
	listenerNumber("enable_proxy_protocol", 0, 2, "", "", "The version of the PROXY protocol "+
		"header, 1 or 2, that a load balancer sends at the start of each connection. Connections "+
		"without this header are refused. With 0, or without this option, no header is expected.",
		func(l *Listener) *int { return &l.ProxyProtocol }).fixed(),
	listenerText("http_dir",
		"A directory of static files that a WebSocket or HTTP API listener serves.",
		func(l *Listener) *string { return &l.HTTPDir }).fixed(),
	listenerBool("http_topics", "false", "Lets the clients of an HTTP API listener publish, and "+
		"read retained messages, below /topics/.",
		func(l *Listener) *bool { return &l.HTTPTopics }).fixed(),
	listenerText("keyfile", "A PEM file with the unencrypted private key for certfile.",
		func(l *Listener) *string { return &l.TLS.KeyFile }),
	{
		Name: "listener", Kind: Fields, Scope: PerListener, Repeated: true,
		Syntax: "PORT [ADDRESS], or 0 PATH for a Unix socket",
		Doc: "Listens on a port, on all addresses or on one IP address or host name. The " +
			"listener's options follow this line.",
		set:   setListener,
		Fixed: true,
	},
	{
		Name: "listener_allow_anonymous", Kind: Bool, Scope: PerListener,
		Doc: "Like allow_anonymous, for this listener. Default: the global value.",
		set: func(t *target, v value) error {
			t.section.anonymous = &v.on
			return nil
		},
	},
	{
		Name: "listener_auto_id_prefix", Kind: Text, Scope: PerListener,
		Doc: "Like auto_id_prefix, for this listener. Default: the global value.",
		set: func(t *target, v value) error { return setIDPrefix(&t.section.security, v) },
	},
	listenerNumber("max_connections", NoLimit, 1<<31-1, "connections", "-1",
		"The maximum number of clients connected to the listener; 0 or -1 for no limit.",
		func(l *Listener) *int { return &l.MaxConnections }).lowest(),
	listenerNumber("max_http_connections", 0, 1<<31-1, "connections", "1000",
		"The number of connections to a WebSocket listener that are not upgraded yet; further "+
			"ones are closed immediately. 0 for no limit. They count towards neither "+
			"max_connections nor max_unauthenticated_connections. For the HTTP API, "+
			"max_connections applies instead.",
		func(l *Listener) *int { return &l.MaxHTTPConnections }),
	listenerNumber("max_qos", 0, 2, "", "2",
		"The highest QoS with which a client may publish. It is announced to 5.0 clients. A "+
			"client that uses a higher QoS is disconnected.",
		func(l *Listener) *byte { return &l.MaxQoS }).alias("maximum_qos"),
	listenerNumber("max_topic_alias", 0, 65535, "aliases", "10",
		"The number of topic aliases that a 5.0 client may use; 0 for none.",
		func(l *Listener) *uint16 { return &l.MaxTopicAlias }),
	listenerNumber("max_topic_alias_broker", 0, 65535, "aliases", "10",
		"The number of topic aliases that the broker uses for a 5.0 client, if the client allows "+
			"that many; 0 for none.",
		func(l *Listener) *uint16 { return &l.MaxTopicAliasBroker }),
	{
		Name: "mount_point", Kind: Text, Scope: PerListener,
		Doc: "A prefix that the broker adds to all topics of the listener's clients. Clients " +
			"never see it. Usually it ends in a slash. Clients with the same client id, but " +
			"different mount points, have different sessions. Topics that would be longer than " +
			"65,535 bytes with it are refused.",
		Fixed: true, set: setMountPoint,
	},
	{
		Name: "mptcp", Kind: Bool, Scope: PerListener, Default: "false",
		Doc: "Accepts Multipath TCP as well as plain TCP. If the operating system does not " +
			"support it, only plain TCP.",
		set: func(t *target, v value) error {
			t.section.MPTCP = v.on
			return nil
		},
		Fixed: true,
	},
	{
		Name: "port", Kind: Number, Min: 1, Max: 65535, Scope: PerListener,
		Doc: "The port of one more listener, in addition to those of listener lines; deprecated, use listener.",
		set: func(t *target, v value) error {
			t.useDefaultSection()
			t.section.Port = uint16(v.number)
			return nil
		},
		Fixed: true,
	},
	{
		Name: "protocol", Kind: Word, Default: "mqtt", Scope: PerListener,
		Words: []string{"mqtt", "websockets", "http_api", "aws_api"},
		Doc: "The protocol of the listener: MQTT, MQTT over WebSocket, Mosquitto's HTTP API, or " +
			"the HTTP APIs of AWS IoT (see docs/things.md).",
		set: setProtocol, Fixed: true,
	},
	listenerBool("proxy_protocol_v2_require_tls", "false",
		"Refuses clients that are connected to the load balancer without TLS.",
		func(l *Listener) *bool { return &l.ProxyRequireTLS }),
	listenerText("psk_hint", "Enables TLS-PSK; psk_file has the keys. The broker sends this hint "+
		"to clients.",
		func(l *Listener) *string { return &l.TLS.PSKHint }),
	listenerBool("require_certificate", "false", "Refuses clients without a certificate from a "+
		"CA in cafile or capath. With enable_proxy_protocol 2, the load balancer must have "+
		"verified a certificate.",
		func(l *Listener) *bool { return &l.TLS.RequireCertificate }),
	{
		Name: "server_reference", Kind: Text, Scope: PerListener,
		Doc: "The host and port at which clients reach this listener, such as " +
			"node1.example:1883. In a cluster, other nodes redirect 5.0 clients there if their " +
			"session is on this node. Use it only if your clients follow a Server Reference.",
		set: func(t *target, v value) error {
			if _, _, err := net.SplitHostPort(v.text); err != nil {
				return expected("a host and a port, such as node1.example:1883, not %q", v.text)
			}
			return setOnce(&t.section.ServerReference, v.text)
		},
	},
	{
		Name: "socket_domain", Kind: Word, Words: []string{"ipv4", "ipv6"}, Scope: PerListener,
		Doc: "Listens only on this address family. Default: both.",
		set: func(t *target, v value) error {
			t.section.SocketDomain = v.text
			return nil
		},
		Fixed: true,
	},
	{
		Name: "tenant_create", Kind: Bool, Scope: PerListener, Default: "false",
		Doc: "The first login to an unknown tenant creates it as a [room](tenants.md#rooms), with " +
			"the password of that login. It needs `tenant_from user:SEPARATOR` or `host`.",
		set: func(t *target, v value) error {
			t.section.Tenants.Create = v.on
			return nil
		},
	},
	{
		Name: "tenant_from", Kind: Text, Scope: PerListener,
		Doc: "Where the listener's clients name their [tenant](tenants.md): `name:NAME` for a " +
			"fixed one, `user:@` for the end of the username after this separator, `host` for the " +
			"first label of the TLS server name, `certificate:OU`, `certificate:O` or " +
			"`certificate:CN`, or `attribute:NAME` for a claim or another result of the login.",
		set: setTenantFrom,
	},
	refused("tls_engine", PerListener, Text, "", "Hardware keys through OpenSSL."),
	refused("tls_engine_kpass_sha1", PerListener, Text, "", "Hardware keys through OpenSSL."),
	refused("tls_keyform", PerListener, Text, "pem", "Hardware keys through OpenSSL."),
	{
		Name: "tls_version", Kind: Text, Scope: PerListener,
		Doc: "The minimum TLS version, tlsv1.2 or tlsv1.3. Default: tlsv1.2. tlsv1.1 gives a " +
			"warning and means tlsv1.2.",
		set: func(t *target, v value) error {
			return t.setTLSVersion(&t.section.TLS.Version, v.text)
		},
	},
	{
		Name: "unix_socket_mode", Kind: Text, Scope: PerListener,
		Doc: "The permissions of a listener's Unix socket, in octal as for chmod. Default: the " +
			"broker's umask applies, or 0600 for admin_listener.",
		set: setSocketMode, Fixed: true,
	},
	listenerBool("use_identity_as_username", "false", "Uses the common name of the client's "+
		"certificate, or its PSK identity, as the username. The client needs no password. A "+
		"client without such a name is refused.",
		func(l *Listener) *bool { return &l.IdentityAsUsername }),
	listenerBool("use_subject_as_username", "false",
		"The same with the whole subject of the certificate, in the format of RFC 2253.",
		func(l *Listener) *bool { return &l.SubjectAsUsername }),
	{
		Name: "use_username_as_clientid", Kind: Bool, Scope: PerListener, Default: "false",
		Doc: "Uses the username as the client id, so that a client can take over only its own " +
			"session. A client without a username is refused.",
		set: func(t *target, v value) error {
			t.section.UsernameAsClientID = v.on
			return nil
		},
	},
	{
		Name: "websockets_forwarded_for", Kind: Fields, Scope: PerListener, Default: "false",
		Syntax: "false, or a list of addresses and networks, such as 10.0.0.0/8",
		Doc: "The proxies trusted to report the address of a WebSocket client, or of an operator " +
			"of an admin_listener, in X-Forwarded-For. The header from other addresses is " +
			"ignored, because anyone can set it. On a Unix socket every client counts as such a " +
			"proxy. true trusts everyone, as Mosquitto does. It is deprecated, and an error for " +
			"an admin_listener.",
		set: setForwardedFor, Fixed: true,
	},
	{
		Name: "websockets_origin", Kind: Text, Scope: PerListener, Repeated: true,
		Doc: "An origin, such as https://example.org, from which web pages may connect. May be " +
			"repeated. Default: any origin.",
		set: func(t *target, v value) error {
			t.section.WebSocketOrigins = append(t.section.WebSocketOrigins, v.text)
			return nil
		},
		Fixed: true,
	},
}
