package retired

import (
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// A Loss says that the messages of a retired mailbox were deleted.
type Loss struct {
	Mailbox
	Cause string
	At    time.Time
}

// losses has those of the last hour.
//
// TODO: Store them. A restart within seconds of a deletion ends its problem before the
// notification.
type losses struct {
	mu  sync.Mutex
	all []Loss
}

func (l *losses) add(loss Loss) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, loss)
}

func (l *losses) recent() []Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all,
		func(loss Loss) bool { return clock.Now().Sub(loss.At) > time.Hour })
	return slices.Clone(l.all)
}
