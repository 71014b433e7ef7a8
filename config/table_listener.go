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
	listenerText("acme_cache", "The directory in which the broker keeps the ACME account and "+
		"the certificates for acme_domain. Default: the directory acme in persistence_location.",
		func(l *Listener) *string { return &l.TLS.ACME.Cache }).fixed(),
	listenerText("acme_directory", "The directory URL of the ACME certificate authority to use "+
		"instead of Let's Encrypt.",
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
		"The email address to which the ACME certificate authority reports problems.",
		func(l *Listener) *string { return &l.TLS.ACME.Email }).fixed(),
	{
		Name: "admin_listener", Kind: Fields, Scope: PerListener, Repeated: true,
		Syntax: "PORT [ADDRESS], 0 PATH for a Unix socket, or off",
		Doc: "Opens a listener for the console, the admin API, metrics and the unio commands. " +
			"Without an address it listens only on 127.0.0.1. By default the broker opens port " +
			"9883 on 127.0.0.1, and a Unix socket for its own commands. A line with a port " +
			"replaces the default port, and a line with a socket replaces the default socket. " +
			"The value off removes both defaults, but not what other lines open. The TLS " +
			"options, max_connections and unix_socket_mode may follow this line.",
		set:   setAdminListener,
		Fixed: true,
	},
	listenerBool("aws_endpoint", "false", "Makes an MQTT listener with TLS also serve MQTT over "+
		"WebSocket at /mqtt, and the HTTP APIs of AWS IoT, as AWS does on port 443. See "+
		"docs/listeners.md.",
		func(l *Listener) *bool { return &l.AWSEndpoint }).fixed(),
	{
		Name: "bind_address", Kind: Text, Scope: PerListener,
		Doc: "The address of the listener that the option port opens. It is deprecated: use " +
			"listener instead.",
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
	listenerText("capath", "A directory of PEM files with the CA certificates that sign client "+
		"certificates. The broker reads every file whose name ends in .pem, .crt or .cer, and "+
		"those named by OpenSSL's rehash.",
		func(l *Listener) *string { return &l.TLS.CAPath }),
	listenerText("certfile", "A PEM file with the broker's certificate, followed by any "+
		"intermediate certificates. With keyfile it enables TLS. If the file has only one "+
		"certificate, the broker also sends its issuers from cafile and capath. The file is "+
		"reloaded when it changes.",
		func(l *Listener) *string { return &l.TLS.CertFile }),
	listenerText("ciphers", "The cipher suites for TLS 1.2 and pre-shared keys, as a "+
		"colon-separated list of OpenSSL names. Default: all secure suites.",
		func(l *Listener) *string { return &l.TLS.Ciphers }),
	listenerText("ciphers_tls1.3", "The cipher suites for TLS 1.3. The broker always offers all "+
		"three suites, because they are equally safe, and warns if the list names fewer.",
		func(l *Listener) *string { return &l.TLS.Ciphers13 }),
	listenerText("crlfile", "A file with certificate revocation lists (CRLs). Clients with a "+
		"revoked certificate are refused. Once a CRL expires, all clients with a certificate "+
		"from its issuer are refused.",
		func(l *Listener) *string { return &l.TLS.CRLFile }),
	noEffect("dhparamfile", PerListener, Text, "Unio's TLS needs no Diffie-Hellman parameters, "+
		"and Mosquitto no longer uses this file either."),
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
	listenerText("keyfile", "A PEM file with the unencrypted private key for certfile, or with "+
		"a key of a TPM.",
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
		Doc: "Accepts or refuses clients without a username on this listener only. Default: the " +
			"value of allow_anonymous.",
		set: func(t *target, v value) error {
			t.section.anonymous = &v.on
			return nil
		},
	},
	{
		Name: "listener_auto_id_prefix", Kind: Text, Scope: PerListener,
		Doc: "The prefix of generated client ids on this listener only. Default: the value of " +
			"auto_id_prefix.",
		set: func(t *target, v value) error { return setIDPrefix(&t.section.security, v) },
	},
	listenerNumber("max_connections", NoLimit, 1<<31-1, "connections", "-1",
		"The maximum number of clients connected to the listener; 0 or -1 for no limit.",
		func(l *Listener) *int { return &l.MaxConnections }).lowest(),
	listenerNumber("max_http_connections", 0, 1<<31-1, "connections", "1000",
		"The maximum number of connections to a WebSocket listener that have not yet completed "+
			"the WebSocket upgrade; 0 for no limit. Further connections are closed immediately. "+
			"These connections count towards neither max_connections nor "+
			"max_unauthenticated_connections. For an HTTP API listener, max_connections applies "+
			"instead. With aws_endpoint, it also limits the connections whose protocol is not yet "+
			"known.",
		func(l *Listener) *int { return &l.MaxHTTPConnections }),
	listenerNumber("max_qos", 0, 2, "", "2",
		"The highest QoS with which a client may publish. It is announced to 5.0 clients. A "+
			"client that uses a higher QoS is disconnected.",
		func(l *Listener) *byte { return &l.MaxQoS }).alias("maximum_qos"),
	listenerNumber("max_topic_alias", 0, 65535, "aliases", "10",
		"The number of topic aliases that an MQTT 5.0 client may use in the messages that it "+
			"publishes; 0 for none.",
		func(l *Listener) *uint16 { return &l.MaxTopicAlias }),
	listenerNumber("max_topic_alias_broker", 0, 65535, "aliases", "10",
		"The number of topic aliases that the broker uses in the messages that it sends to an "+
			"MQTT 5.0 client, if the client allows that many; 0 for none.",
		func(l *Listener) *uint16 { return &l.MaxTopicAliasBroker }),
	{
		Name: "mount_point", Kind: Text, Scope: PerListener,
		Doc: "A prefix that the broker adds to all topics of the listener's clients, which " +
			"never see it. It usually ends in a slash. Clients with the same client id but " +
			"different mount points have different sessions. A topic is refused if the prefix " +
			"would make it longer than 65,535 bytes.",
		Fixed: true, set: setMountPoint,
	},
	{
		Name: "mptcp", Kind: Bool, Scope: PerListener, Default: "false",
		Doc: "Accepts Multipath TCP as well as plain TCP. If the operating system does not " +
			"support Multipath TCP, the listener accepts only plain TCP.",
		set: func(t *target, v value) error {
			t.section.MPTCP = v.on
			return nil
		},
		Fixed: true,
	},
	{
		Name: "port", Kind: Number, Min: 1, Max: 65535, Scope: PerListener,
		Doc: "Opens one more listener on this port, in addition to those of the listener lines. " +
			"It is deprecated: use listener instead.",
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
	listenerText("psk_hint", "Enables TLS with pre-shared keys, which are read from psk_file. "+
		"The broker sends this text to clients as the identity hint.",
		func(l *Listener) *string { return &l.TLS.PSKHint }),
	listenerBool("require_certificate", "false", "Refuses clients without a certificate from a "+
		"CA in cafile or capath. With enable_proxy_protocol 2, the load balancer must have "+
		"verified a certificate.",
		func(l *Listener) *bool { return &l.TLS.RequireCertificate }),
	{
		Name: "server_reference", Kind: Text, Scope: PerListener,
		Doc: "The host and port at which clients reach this listener, such as " +
			"node1.example:1883. In a cluster, other nodes redirect 5.0 clients there if this " +
			"node has their session. Use it only if your clients follow a Server Reference.",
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
		Doc: "Lets clients create tenants: the first login to an unknown tenant creates a " +
			"temporary tenant, called a room, whose password is the password of that login. It " +
			"needs tenant_from user:SEPARATOR or tenant_from host. See docs/tenants.md.",
		set: func(t *target, v value) error {
			t.section.Tenants.Create = v.on
			return nil
		},
	},
	{
		Name: "tenant_from", Kind: Text, Scope: PerListener,
		Doc: "How the broker finds the tenant of a client on this listener. With name:NAME, all " +
			"clients belong to the tenant NAME. With user:@, the tenant is the part of the " +
			"username after the separator @. With host, it is the first label of the TLS server " +
			"name. With certificate:OU, certificate:O or certificate:CN, it is that field of " +
			"the client's certificate. With attribute:NAME, it is an attribute from the login, " +
			"such as a claim of a token. See docs/tenants.md.",
		set: setTenantFrom,
	},
	refused("tls_engine", PerListener, Text, "tpm2tss", "Unio loads no OpenSSL engines and no "+
		"PKCS#11 modules. The only accepted value is tpm2tss, because keyfile takes a key of a "+
		"TPM."),
	refused("tls_engine_kpass_sha1", PerListener, Text, "", "Unio cannot use a private key that "+
		"has a password."),
	{
		Name: "tls_keyform", Kind: Word, Words: []string{"pem", "engine"}, Scope: PerListener,
		State: NoEffect, Doc: "Unio sees from the content of keyfile whether the key is in a TPM.",
	},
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
		"Uses the whole subject of the client's certificate, in the format of RFC 2253, as the "+
			"username. The client needs no password.",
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
		Doc: "The proxies whose X-Forwarded-For header the broker trusts to give the real " +
			"address of a WebSocket client, or of an operator at an admin_listener. The header " +
			"is ignored in requests from other addresses, because anyone can set it. On a Unix " +
			"socket, every client counts as a trusted proxy. The value true trusts everyone, as " +
			"Mosquitto does; it is deprecated, and is an error for an admin_listener.",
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
