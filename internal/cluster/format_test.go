package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/routing"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheIdentityKeepsItsFormat(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, identityFile)
	golden.Document(t, "machine", identityVersion, func(text []byte) ([]byte, error) {
		testenv.WriteFile(t, path, text)
		id, err := readIdentity(dir)
		if err == nil {
			err = id.write(dir)
		}
		if err != nil {
			return nil, err
		}
		return os.ReadFile(path)
	})
}

func TestTheCheckOfANodeFindsALaterIdentity(t *testing.T) {
	cfg := config.Default()
	cfg.Cluster.Name, cfg.PersistenceLocation = "c", t.TempDir()
	path := filepath.Join(cfg.ClusterFolder(), identityFile)
	_, err := CheckState(cfg)
	err = errors.Join(err, os.MkdirAll(cfg.ClusterFolder(), 0o700),
		os.WriteFile(path, []byte(`{"version":2}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := CheckState(cfg); !errors.Is(err, format.ErrNewer) {
		t.Errorf("got %v", err)
	}
}

func TestRequestsKeepTheirLevel(t *testing.T) {
	golden.Level(t, "requests", slices.Concat(
		golden.Shape("request", reflect.TypeFor[request]()),
		golden.Shape("request.client", reflect.TypeFor[broker.Forwarded]()), // It begins a stream.
		golden.Shape("joined", reflect.TypeFor[joinAnswer]()),
		golden.Shape("recovery", reflect.TypeFor[recoveryAnswer]()),
		golden.Shape("about", reflect.TypeFor[About]())))
}

func TestRecordsOfOwnerlessShardsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "ownerless", ownerlessVersion, func(text []byte) ([]byte, error) {
		var kept ownerless
		if err := ownerlessVersion.Unmarshal(text, &kept); err != nil {
			return nil, err
		}
		return ownerlessVersion.Marshal(kept)
	})
}

func TestHeldWillsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "wills", heldWillsVersion, func(text []byte) ([]byte, error) {
		var held routing.Held
		if err := heldWillsVersion.Unmarshal(text, &held); err != nil {
			return nil, err
		}
		return heldWillsVersion.Marshal(held)
	})
}
