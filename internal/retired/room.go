package retired

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/part"
)

const noRoom = "the disk needed the room"

// makeRoom deletes what is retired if the disk is so full that the broker refuses clients, and if
// that ends it. The largest goes first, and the rest stays. The caller holds changing.
func (k *Keeper) makeRoom() {
	free, reserve, ok := part.Space(k.broker)
	if !ok || free >= reserve {
		k.freed = 0
		return
	}
	// The store takes messages again at a quarter above the reserve. It frees room only later.
	needed := reserve + reserve/4 - free - k.freed
	if needed <= 0 {
		return
	}
	mailboxes, bytes, total := k.byOwner()
	if total < needed {
		return
	}
	largestFirst := slices.SortedFunc(maps.Keys(bytes), func(a, b Owner) int {
		return cmp.Or(cmp.Compare(bytes[b], bytes[a]), cmp.Compare(a.String(), b.String()))
	})
	for _, owner := range largestFirst {
		if needed <= 0 {
			return
		}
		for _, m := range mailboxes[owner] {
			if err := k.discard(m, noRoom); err != nil {
				k.log.Warn(fmt.Sprintf("The mailbox %s cannot be deleted yet: %v.", m.ID, err))
			}
		}
		needed -= bytes[owner]
		k.freed += bytes[owner]
	}
}

// byOwner returns the retired mailboxes of each owner, and about how many bytes they take.
func (k *Keeper) byOwner() (mailboxes map[Owner][]Mailbox, bytes map[Owner]int64, total int64) {
	all, _ := k.List() // A store reports its own failure.
	k.unrecorded.Range(func(_, m any) bool {
		all = append(all, m.(Mailbox))
		return true
	})
	mailboxes, bytes = make(map[Owner][]Mailbox), make(map[Owner]int64)
	for _, m := range all {
		size := k.sizeOf(m)
		mailboxes[m.Owner] = append(mailboxes[m.Owner], m)
		bytes[m.Owner] += size
		total += size
	}
	return mailboxes, bytes, total
}

// sizeOf estimates the bytes of a mailbox from those of its newest messages, which the store knows.
func (k *Keeper) sizeOf(m Mailbox) int64 {
	session, exists := k.broker.Session(m.ID, "")
	if !exists {
		return 0
	}
	newest, _ := session.Queue() // A store reports its own failure.
	return newest.Bytes / int64(max(newest.Messages, 1)) * m.Messages
}
