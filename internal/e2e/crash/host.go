package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store/disk"
)

// machine is a broker in this process, with a file system in memory. After a crash, data that was
// not synced is lost.
type machine struct {
	fs      *vfs.MemFS
	random  *rand.Rand
	sync    disk.Sync
	relays  bool // the broker publishes what comes to the topics below relayPrefix
	broker  *broker.Broker
	address string
	stop    context.CancelFunc // ends what the program does with the broker
}

func newMachine(o options) *machine {
	m := &machine{
		fs: vfs.NewCrashableMem(), random: rand.New(rand.NewPCG(o.seed, 2000)), relays: o.relay,
	}
	if o.sync == "never" {
		m.sync = disk.SyncNever
	}
	return m
}

func (m *machine) start(w *world) error {
	if err := m.boot(w); err != nil {
		return err
	}
	w.open(m.address, m.address)
	return nil
}

func (m *machine) boot(w *world) error {
	s, err := disk.Open("store",
		disk.Options{FS: m.fs, Sync: m.sync, Failed: func(err error) { w.r.fault("%v", err) }})
	if err != nil {
		return err
	}
	m.broker, err = broker.New(broker.Options{
		Store: s, Limits: broker.Limits{MaxQueuedMessages: broker.None},
	})
	if err != nil {
		return errors.Join(err, s.Close())
	}
	var ctx context.Context
	ctx, m.stop = context.WithCancel(context.Background())
	if m.relays {
		if err := relay(ctx, w, m.broker); err != nil {
			return err
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go func(b *broker.Broker) { _ = b.Serve(l) }(m.broker)
	m.address = l.Addr().String()
	return nil
}

// crash closes the connections, and then takes a copy of the file system as it is after a power
// cut. In this order, no client can receive an acknowledgement for data that is not in the copy.
func (m *machine) crash(w *world) error {
	w.shut()
	return m.cut()
}

func (m *machine) cut() error {
	left := m.fs.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: m.random.IntN(101), RNG: m.random,
	})
	err := m.shutdown()
	m.fs = left
	return err
}

func (m *machine) end(w *world) error {
	w.shut()
	return m.shutdown()
}

func (m *machine) shutdown() error {
	m.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return m.broker.Shutdown(ctx)
}
