package deadletter

import (
	"testing"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

func TestAnUnreadableLetterDoesNotKeepTheOthersFromOpening(t *testing.T) {
	t.Parallel()
	const mailbox = "$bridge/hub"
	s, readable := memory.New(), sample()
	for i, data := range [][]byte{[]byte("damaged"), readable.encode()} {
		err := state.Commit(s, func(tx *store.Tx) error {
			return tx.Put(table, keyOf(mailbox, uint64(i+1)), data)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	ls, err := Open(s, nil, mailbox, func() {})
	if err != nil {
		t.Fatal(err)
	}
	if len(ls.index) != 2 {
		t.Errorf("%d letters were opened; want 2", len(ls.index))
	}
}
