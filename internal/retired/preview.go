package retired

// An Effect is what a new configuration would do to the messages of an owner.
type Effect struct {
	Owner
	// Retires has the ids of the mailboxes that it would retire.
	Retires []string
	// Replaces is ignored. The protocol of release 0.6.0 has it.
	Replaces map[string][]string
	// Trims is about how many messages its lower limits would remove.
	Trims int64
}
