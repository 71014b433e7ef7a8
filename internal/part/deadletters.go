package part

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// MaxDeadLetters is the number of dead letters that a flow or a queue keeps.
const MaxDeadLetters = 10_000

// DeadLetters are messages that could not be processed. They wait in a mailbox or a log until an
// operator retries or removes them.
type DeadLetters struct {
	// In is the mailbox or the log.
	In Committer
	// Next returns the next letters to take, or none at the end.
	Next func() ([]store.Delivery, error)
}

// Take removes the letters, and returns their number. The transaction that removes a letter also
// publishes what retry returns for it, so a crash neither loses nor repeats it. retry may be nil.
func (d DeadLetters) Take(retry func(*store.Message) []*store.Message) (taken int, _ error) {
	for {
		letters, err := d.Next()
		if err != nil || len(letters) == 0 {
			return taken, err
		}
		unit := broker.Unit{Settle: letters, Sync: true}
		for i := 0; retry != nil && i < len(letters); i++ {
			unit.Publish = append(unit.Publish, retry(letters[i].Message)...)
		}
		if err := CommitAndWait(d.In, unit); err != nil {
			return taken, err
		}
		taken += len(letters)
	}
}
