package config

// adminOptions are the options of the broker about its admin listeners.
var adminOptions = []Option{
	{
		Name: "admin_file", Kind: Text,
		Doc: "The file with the operators and API keys of the admin listener. Default: " +
			"admin.json in persistence_location. With persistence false, accounts are by " +
			"default kept only in memory.",
		set:   func(t *target, v value) error { return setOnce(&t.cfg.Admin.File, v.text) },
		Fixed: true,
	},
	{
		Name: "admin_frame_ancestors", Kind: Fields, Repeated: true,
		Syntax: "origins, such as https://home.example:8123",
		Doc: "The sites that may embed the console in a frame, such as Home Assistant. Default: " +
			"none.",
		set: setWords(func(c *Config) *[]string { return &c.Admin.FrameAncestors }),
	},
	{
		Name: "admin_host", Kind: Fields, Repeated: true, Syntax: "host names",
		Doc: "Additional host names that browsers use for the admin listener, for example " +
			"through a proxy. Requests for other names are refused with status 421, to prevent " +
			"DNS rebinding.",
		set: setWords(func(c *Config) *[]string { return &c.Admin.Hosts }),
	},
	{
		Name: "admin_proxy_admin", Kind: Text, Repeated: true,
		Doc: "The name of a user who gets the role admin when the proxy of admin_proxy_auth has " +
			"authenticated them. All other users of that proxy are viewers.",
		set: func(t *target, v value) error {
			t.cfg.Admin.Proxy.Admins = append(t.cfg.Admin.Proxy.Admins, v.text)
			return nil
		},
	},
	{
		Name: "admin_proxy_auth", Kind: Text, Syntax: "ADDRESS HEADER",
		Doc: "The IP address of a reverse proxy that authenticates operators, and the header " +
			"with the user name. Whoever can connect from this address can be any operator.",
		set: setAuthProxy,
	},
	brokerBool("admin_settings_locked", "false", "Refuses API changes to settings, users and "+
		"access rules, for brokers whose configuration is managed elsewhere. Disconnecting "+
		"clients, publishing and the like still work.",
		func(c *Config) *bool { return &c.Admin.SettingsLocked }),
}
