package unio

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/memory"
)

type stallingStore struct {
	store.Store
	stalled atomic.Bool
}

func (s *stallingStore) StopWaiting() {}

func (s *stallingStore) Stalled() error {
	if s.stalled.Load() {
		return errors.New("no space left on device")
	}
	return nil
}

func TestAServerWithoutRoomIsNotReady(t *testing.T) {
	cfg := servertest.OnSockets(t, "a")
	s := newServer(t, cfg, nil)
	st := &stallingStore{Store: memory.New()}
	s.brokerPart.OpenStore = func(*config.Config) (store.Store, error) { return st, nil }
	brokertest.Run(t, s)
	st.stalled.Store(true)
	if err := s.ready(); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("with a stalled store: %v", err)
	}
	st.stalled.Store(false)
	if err := s.ready(); err != nil {
		t.Error(err)
	}
	p, err := s.memory.Prepare(&config.Config{MemoryLimit: 1})
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	testenv.Until(t, "readiness names memory_limit", func() bool {
		err := s.ready()
		return err != nil && strings.Contains(err.Error(), "memory_limit")
	})
}

func TestAServerIsNotReadyWhileBackupsFindDamage(t *testing.T) {
	cfg := servertest.Configure(t, "persistence true", "persistence_location "+t.TempDir())
	s := start(t, cfg, nil)
	path := filepath.Join(cfg.StorePath(), "MANIFEST-000001")
	manifest := testenv.ReadFile(t, path)
	for _, damaged := range []bool{true, false} {
		manifest[20] ^= 1
		testenv.WriteFile(t, path, manifest)
		for _, err := range []error{
			s.brokerPart.Backup(io.Discard), s.ready(), s.sources().Damaged(),
		} {
			if errors.Is(err, disk.ErrDamaged) != damaged {
				t.Errorf("damaged is %v, and the error %v", damaged, err)
			}
		}
	}
}

func TestTheCheckOfFilesRefusesATinyMemoryLimit(t *testing.T) {
	_, err := CheckFiles(servertest.Configure(t, "memory_limit 1000000"))
	if err == nil || !strings.Contains(err.Error(), "unio.conf:3") {
		t.Errorf("got %v", err)
	}
}
