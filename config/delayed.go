package config

// Delayed has the options of delayed messages.
type Delayed struct {
	// On gives the topic prefix $delayed/ its meaning.
	On bool
	// MaxMessages and MaxBytes limit the delayed messages that wait, in the whole cluster.
	MaxMessages int
	MaxBytes    int64
}

var (
	delayedMessages = brokerBool("delayed_messages", "false", "Publishes a message to "+
		"$delayed/SECONDS/TOPIC to TOPIC when that time has passed. It needs persistence. "+
		"Turning it off deletes the messages that wait. See docs/delayed.md.",
		func(c *Config) *bool { return &c.Delayed.On })
	maxDelayedBytes = brokerNumber("max_delayed_bytes", 1, 1<<53, "bytes", "256000000",
		"The size of the topics, payloads and properties of all delayed messages that wait. Once "+
			"it is reached, further ones are refused with 0x97 (quota exceeded).",
		func(c *Config) *int64 { return &c.Delayed.MaxBytes })
	maxDelayedMessages = brokerNumber("max_delayed_messages", 1, 10_000_000, "messages", "100000",
		"The number of delayed messages that may wait. Further ones are refused with 0x97 (quota "+
			"exceeded). Each takes about 150 bytes of memory.",
		func(c *Config) *int { return &c.Delayed.MaxMessages })
)
