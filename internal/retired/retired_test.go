package retired

import (
	"log/slog"
	"os"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// smallDisk is a store on a volume that a test can fill.
type smallDisk struct {
	*memory.Store
	lacks atomic.Uint64 // So many bytes must be freed until the broker takes messages again.
}

func (d *smallDisk) Space() (free, reserve uint64, _ bool) {
	const wanted = 4000
	return wanted + wanted/4 - d.lacks.Load(), wanted, true
}

const id = "$flow/totals/sum"

var mailbox = broker.MailboxOptions{
	ID: id, Stored: true, Filters: []store.Subscription{{Filter: "#", Options: 1}},
}

// retireOne returns a Keeper that has retired a mailbox with one message.
func retireOne(t *testing.T, disk *smallDisk) (k *Keeper, cleanedUp *atomic.Bool) {
	t.Helper()
	b := brokertest.Start(t, broker.Options{Store: disk}, memnet.Listen())
	k, cleanedUp = New(slog.New(slog.DiscardHandler), b), new(atomic.Bool)
	k.AfterDelete(Flow, func(string) { cleanedUp.Store(true) })
	c, err := b.Consume(t.Context(), mailbox)
	if err != nil {
		t.Fatal(err)
	}
	c.Close(false)
	publish := func() {
		payload := make([]byte, 2000)
		if err := b.Publish(&store.Message{Topic: "a", QoS: 1, Payload: payload}); err != nil {
			t.Fatal(err)
		}
	}
	publish()
	if !k.Retire(id, Owner{Flow, "totals"}, false) || k.Start() != nil {
		t.Fatal("the mailbox is not retired")
	}
	t.Cleanup(func() { _ = k.Close(t.Context()) })
	publish()
	if session, _ := b.Session(id, ""); Count(session) != 1 {
		t.Errorf("the retired mailbox has %d messages", Count(session))
	}
	return k, cleanedUp
}

func TestAMailboxIsKeptForADay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k, cleanedUp := retireOne(t, &smallDisk{Store: memory.New()})
		<-time.After(keepTime - time.Minute)
		if all, err := k.List(); len(all) != 1 || err != nil {
			t.Fatalf("before its time: %v, %v", all, err)
		}
		<-time.After(2 * time.Minute)
		if k.Has(id) || k.exists(id) || !cleanedUp.Load() || len(k.Losses()) != 1 {
			t.Errorf("it is not deleted and shown: %v", k.Losses())
		}
	})
}

func TestALossIsStillShownAfterACrash(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		first, _ := retireOne(t, &smallDisk{Store: memory.New()})
		first.sweeper.Stop()
		next := New(first.log, first.broker)
		for _, k := range []*Keeper{first, next} {
			p, err := part.List{k}.Prepare(cfg)
			if err != nil {
				t.Fatal(err)
			}
			p.Use()
		}
		<-time.After(keepTime + time.Minute)
		first.sweep()
		if err := next.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = next.Close(t.Context()) })
		if got := next.Losses(); len(got) != 1 || !reflect.DeepEqual(got, first.Losses()) {
			t.Errorf("the losses are %v, and were %v", got, first.Losses())
		}
		<-time.After(time.Hour + time.Second)
		if got := next.Losses(); len(got) != 0 {
			t.Errorf("after an hour, the losses are %v", got)
		}
	})
}

func TestAMailboxGivesWayOnlyIfThatEndsALackOfRoom(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lacks    uint64
		givesWay bool
	}{
		"the disk is nearly full": {900, false},
		"it is full":              {1500, true},
		"it would stay full":      {4000, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := &smallDisk{Store: memory.New()}
			k, _ := retireOne(t, disk)
			disk.lacks.Store(c.lacks)
			<-time.After(2 * sweepPeriod)
			all := k.Losses()
			isShown := len(all) == 1 && all[0].Cause == noRoom
			if k.exists(id) == c.givesWay || isShown != c.givesWay {
				t.Errorf("%s: the losses are %v", name, all)
			}
		})
	}
}

func TestAMailboxGetsMessagesFromItsRevivalOn(t *testing.T) {
	t.Parallel()
	k, _ := retireOne(t, &smallDisk{Store: memory.New()})
	session, _ := k.broker.Session(id, "")
	expectAfterPublish := func(want int64) {
		t.Helper()
		err := k.broker.Publish(&store.Message{Topic: "a", QoS: 1})
		if got := Count(session); got != want || err != nil {
			t.Errorf("it has %d messages, want %d: %v", got, want, err)
		}
	}
	if err := k.Revive(mailbox); err != nil {
		t.Fatal(err)
	}
	expectAfterPublish(2)
	k.Retire(id, Owner{Flow, "totals"}, false)
	expectAfterPublish(2)
}

func TestAMailboxIsListedOnlyOnceItIsParked(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, broker.Options{Store: memory.New()}, memnet.Listen())
	k := New(slog.New(slog.DiscardHandler), b)
	c, err := b.Consume(t.Context(), mailbox)
	if err != nil {
		t.Fatal(err)
	}
	c.Close(false)
	session, _ := b.Session(id, "")
	if k.Confirm(id) || session.Parked() {
		t.Fatal("a mailbox without a record counts as retired")
	}

	// This is how far Retire has come while it waits for the disk, and what a crash then leaves.
	if err := k.record(Mailbox{Owner: Owner{Flow, "totals"}, ID: id}, session); err != nil {
		t.Fatal(err)
	}
	if all, err := k.List(); len(all) != 0 || err != nil {
		t.Errorf("before it is parked, the list is %v: %v", all, err)
	}
	if !k.Confirm(id) || !session.Parked() {
		t.Error("Confirm has not parked it")
	}
	if all, err := k.List(); len(all) != 1 || err != nil {
		t.Errorf("after it is parked, the list is %v: %v", all, err)
	}
}

func TestTheRecordKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "retired", format.Retired, func(text []byte) ([]byte, error) {
		var m Mailbox
		if err := format.Retired.Unmarshal(text, &m); err != nil {
			return nil, err
		}
		return format.Retired.Marshal(m)
	})
}

func TestTheLossesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "losses", format.RetiredLosses, func(text []byte) ([]byte, error) {
		var saved savedLosses
		if err := format.RetiredLosses.Unmarshal(text, &saved); err != nil {
			return nil, err
		}
		return format.RetiredLosses.Marshal(saved)
	})
}
