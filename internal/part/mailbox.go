package part

import (
	"fmt"
	"log/slog"

	"github.com/uniomq/unio/broker"
)

// RemoveMailbox removes a closed mailbox that a part does not need any more, and logs and returns
// how many messages go with it. owner names it, such as "Bridge cloud".
func RemoveMailbox(log *slog.Logger, b *broker.Broker, id, owner string) (n int) {
	if session, ok := b.Session(id, ""); ok {
		if n, _ = session.CountStored(); n > 0 { // after an error of the store the broker ends
			log.Warn(fmt.Sprintf("%s is removed, along with its %d queued messages.", owner, n))
		}
	}
	b.RemoveSession(id)
	return n
}

// IsMailbox reports whether a session belongs to the program itself, also if it is closed because
// it is retired. Lists of clients and actions on many clients leave it out.
func IsMailbox(s broker.Session) bool {
	return s.Internal() || s.Parked()
}

// Committer is a mailbox or a log that is open, such as a broker.Consumer.
type Committer interface {
	Commit(u broker.Unit, done func(error)) error
}

// CommitAndWait commits a unit, and waits until it is durable.
func CommitAndWait(c Committer, u broker.Unit) error {
	done := make(chan error, 1)
	if err := c.Commit(u, func(err error) { done <- err }); err != nil {
		return err
	}
	return <-done
}
