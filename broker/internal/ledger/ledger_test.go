package ledger

import (
	"testing"

	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/store"
)

var acme = Account{Tenant: "acme"}

func TestARetainedMessageCountsWhileItIsCurrentAndItsShardIsOwned(t *testing.T) {
	t.Parallel()
	var l Ledger
	set := retained.NewSet(func(_ string, old, fresh *retained.Entry) {
		l.Update(old)
		l.Update(fresh)
	})
	m := &store.Message{Topic: "$tenant/acme/a", Payload: []byte("1"), ClientID: "c"}
	set.Put(m)
	entry, _ := set.Put(new(*m))
	for _, isOwned := range []bool{true, false, true} {
		l.SetOwned(store.ShardOf(m.Topic), isOwned)
		l.Update(entry)
		want := Stored{}
		if isOwned {
			want = Stored{Retained: 1, Bytes: m.Size()}
		}
		if got := l.StoredBy(acme); got != want {
			t.Errorf("owned %t: got %+v, want %+v", isOwned, got, want)
		}
	}
	set.Put(&store.Message{Topic: m.Topic})
	if left := l.Accounts(); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

// storedSession is a Session of acme, and its own store.
type storedSession struct{ waiting int64 }

func (*storedSession) Key() string    { return "c" }
func (*storedSession) Ref() store.Ref { return 1 }
func (*storedSession) Tenant() string { return acme.Tenant }

func (s *storedSession) Waiting(store.Ref) (store.Waiting, error) {
	return store.Waiting{Bytes: s.waiting}, nil
}

func TestTheStoreCorrectsTheSizeOfAQueue(t *testing.T) {
	t.Parallel()
	var l Ledger
	s, m := &storedSession{waiting: 1000}, &store.Message{Topic: "$tenant/acme/a"}
	expect := func(want int64) {
		t.Helper()
		if got := l.StoredBy(acme).Bytes; got != want {
			t.Errorf("got %d bytes, want %d", got, want)
		}
	}
	for _, isQueued := range []bool{true, false} {
		l.Staged(s, m)
		l.Committed(s, m, isQueued)
		expect(m.Size())
	}
	l.MeasureQueues(t.Context(), s, func(Session) bool { return true })
	expect(1000)
	l.MeasureQueues(t.Context(), s, func(Session) bool { return false })
	expect(0)
}
