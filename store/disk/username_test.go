package disk

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

func sessionsWithUsernames() (all []*session) {
	will := &store.Will{Message: &store.Message{Topic: "w", Username: "ann"}}
	for _, s := range []session{
		{username: "ann", knowsUser: true},
		{knowsUser: true},
		{username: "ann", knowsUser: true, will: will},
		{},
		{will: will},
	} {
		s.key = "c"
		all = append(all, &s)
	}
	return all
}

func TestTheUsernamesOfSessionsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	sessions := sessionsWithUsernames()
	var now strings.Builder
	for _, s := range sessions {
		a := store.Attach{ClientID: "c", Username: s.username, KnowsUser: s.knowsUser, Will: s.will}
		now.WriteString(hex.EncodeToString(appendSession(nil, s)) + " " +
			hex.EncodeToString(wire.AppendAttach(nil, &a)) + "\n")
	}
	stored := string(golden.Read(t, "usernames-level7.txt", []byte(now.String())))
	if stored != now.String() {
		t.Errorf("the records and requests are now\n%s", now.String())
	}
	for _, want := range sessions {
		got, err := decodeSession(0, appendSession(nil, want))
		if err != nil || got.username != want.username || got.knowsUser != want.knowsUser {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

// A replica that has restarted has only the record, and must later write what the others do.
func TestAUsernameThatTheRecordCannotHaveIsNotKnown(t *testing.T) {
	t.Parallel()
	s := &session{will: &store.Will{Message: &store.Message{Username: "ann"}}}
	s.setUser("bob", true)
	if s.knowsUser || s.username != "" {
		t.Errorf("got %+v", s)
	}
}

func TestTheRecordOfAnAbandonedSessionKeepsItsFormat(t *testing.T) {
	t.Parallel()
	want := &session{key: "c", expiry: store.ExpiryNever, awaySince: 1_800_000_000_000}
	record := appendSession(nil, want)
	now := hex.EncodeToString(record) + "\n"
	if stored := golden.Read(t, "abandoned-level7.txt", []byte(now)); string(stored) != now {
		t.Errorf("the record is now %s", now)
	}
	got, err := decodeSession(0, record)
	if err != nil || got.awaySince != want.awaySince || got.key != want.key {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestTheRecordOfASessionThatHasLeftKeepsItsFormat(t *testing.T) {
	t.Parallel()
	left := time.UnixMilli(1_800_000_000_000)
	record := appendSession(nil,
		&session{key: "c", expiry: store.ExpiryNever, awaySince: left.UnixMilli(), hasLeft: true})
	now := hex.EncodeToString(record) + "\n"
	if stored := golden.Read(t, "left-level8.txt", []byte(now)); string(stored) != now {
		t.Errorf("the record is now %s", now)
	}
	got, err := decodeSession(0, record)
	if err != nil || !got.kept().LeftAt.Equal(left) || !got.kept().AbandonedAt.IsZero() {
		t.Errorf("got %+v, %v", got, err)
	}
}
