package retired

// An Effect is what a new configuration would do to the messages of an owner.
type Effect struct {
	Owner
	// Retires has the ids of the mailboxes that it would retire.
	Retires []string
	// Replaces has the filters of the logs that it would define anew, by their ids. Those that are
	// retired with other filters would be deleted.
	Replaces map[string][]string
	// Trims is about how many messages its lower limits would remove.
	Trims int64
}
