package part

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// MaxDeadLetters is the number of dead letters that a flow or a queue keeps.
const MaxDeadLetters = 10_000

// TakeDeadLetters removes messages that could not be processed from the mailbox or the log in which
// they wait for an operator. The same transaction publishes what retry returns for each, so a crash
// neither loses nor repeats one. retry may be nil.
func TakeDeadLetters(
	from Committer, letters []store.Delivery, retry func(*store.Message) []*store.Message,
) error {
	unit := broker.Unit{Settle: letters, Sync: true}
	if retry != nil {
		for i := range letters {
			unit.Publish = append(unit.Publish, retry(letters[i].Message)...)
		}
	}
	return CommitAndWait(from, unit)
}
