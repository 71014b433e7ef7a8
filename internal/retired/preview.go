package retired

// An Effect is what a new configuration would do to the messages of an owner.
type Effect struct {
	Owner
	// Retires has the ids of the mailboxes that it would retire.
	Retires []string
	// Trims is about how many messages its lower limits would remove.
	Trims int64
	// Unusable is about how many queued messages would become dead letters.
	Unusable int64 `json:"-"`
}
