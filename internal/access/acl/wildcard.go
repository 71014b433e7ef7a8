package acl

// WildcardTemp returns the rules for Mosquitto's plugin wildcard_temp.
func WildcardTemp() *Rules {
	f, err := ParseRules("mosquitto_wildcard_temp", []byte(`default allow
allow subscribe user=wildcard filter=#
deny subscribe filter=#
limit user=wildcard subscription_time=20s`))
	if err != nil {
		panic(err)
	}
	f.model.Option, f.model.restricts = "plugin", true
	return f.Compile()
}
