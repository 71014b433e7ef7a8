package part

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// MaxDeadLetters is the number of dead letters that a flow or a queue keeps.
const MaxDeadLetters = 10_000

// TakeDeadLetters removes messages that could not be processed from the mailbox or the log in which
// they wait for an operator, batch by batch, and returns how many it has removed. The transaction
// that removes a batch publishes what retry returns for each of its letters, so a crash neither
// loses nor repeats one. retry may be nil.
//
// next returns the next batch, or none at the end. It gets the number of letters removed so far,
// and is called again only when its last batch is removed.
func TakeDeadLetters(
	from Committer, next func(taken int) ([]store.Delivery, error),
	retry func(*store.Message) []*store.Message,
) (taken int, _ error) {
	for {
		letters, err := next(taken)
		if err != nil || len(letters) == 0 {
			return taken, err
		}
		unit := broker.Unit{Settle: letters, Sync: true}
		if retry != nil {
			for i := range letters {
				unit.Publish = append(unit.Publish, retry(letters[i].Message)...)
			}
		}
		if err := CommitAndWait(from, unit); err != nil {
			return taken, err
		}
		taken += len(letters)
	}
}
