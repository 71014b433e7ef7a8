package deadletter

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

const table = format.BridgeLetterTable

// A Letter is a message that the remote broker has refused.
type Letter struct {
	// Delivery has the message, its QoS and its RETAIN flag. Its Ordinal is the id of the letter.
	store.Delivery
	Failed time.Time
	Cause  string
}

// encode returns the value in the store: the version, the QoS with the RETAIN flag, the time, the
// cause, and the message.
func (l *Letter) encode() []byte {
	flags := l.QoS
	if l.Retain {
		flags |= wire.FlagRetain
	}
	data := wire.AppendTime([]byte{byte(format.BridgeLetter), flags}, l.Failed)
	return wire.AppendMessage(wire.AppendText(data, l.Cause), l.Message)
}

func decode(id uint64, data []byte) (l Letter, _ error) {
	d := wire.Decoder{P: data}
	versionError := format.BridgeLetter.Reads(int(d.Byte()))
	flags := d.Byte()
	l.Ordinal, l.QoS, l.Retain = id, flags&^wire.FlagRetain, flags&wire.FlagRetain != 0
	l.Failed, l.Cause, l.Message = d.Time(), d.Text(), d.Message()
	err := d.Err()
	if versionError != nil {
		err = versionError
	}
	if err != nil {
		return Letter{}, fmt.Errorf("%w %d: %w", ErrUnreadable, id, err)
	}
	return l, nil
}

// ErrUnreadable is the error about a letter that is damaged, or that a newer release has written.
// It can still be deleted.
var ErrUnreadable = errors.New("cannot read the dead letter")

// prefixOf returns how the keys of a mailbox's letters begin. No client id contains a zero byte.
func prefixOf(mailbox string) string { return mailbox + "\x00" }

// keyOf returns the key of a letter. The keys sort by id, and are in the shard of the mailbox.
func keyOf(mailbox string, id uint64) string {
	return store.KeyIn(store.ShardOf(mailbox), fmt.Sprintf("%s%016x/", prefixOf(mailbox), id))
}

// scan calls fn for the letters of a mailbox after the one with an id, until fn returns false.
func scan(s store.Store, mailbox string, after uint64, fn func(id uint64, data []byte) bool) error {
	r := store.Range{Table: table, Prefix: prefixOf(mailbox), After: keyOf(mailbox, after)}
	return s.Scan(r, func(key string, data []byte) bool {
		digits, _, _ := strings.Cut(key[len(r.Prefix):], "/")
		id, err := strconv.ParseUint(digits, 16, 64)
		return err != nil || fn(id, data)
	})
}
