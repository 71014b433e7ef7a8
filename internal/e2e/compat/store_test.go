//go:build e2e

package compat

import (
	"os"
	"path/filepath"
	"testing"
)

// filled returns a running broker of a version with data of every kind, and the check of the data.
func filled(t *testing.T, v *version) (*node, check) {
	t.Helper()
	n := newNode(t)
	fill := prepare(t, n, v, kinds)
	n.start(t, v)
	return n, fill(t, n, v)
}

// expectWhole starts a version, checks the data, and stops the broker.
func expectWhole(t *testing.T, n *node, v *version, check check) {
	t.Helper()
	n.start(t, v)
	check(t, n, v)
	n.stop(t)
}

func TestStoreOpensWholeAfterSIGTERM(t *testing.T) {
	forEachRelease(t, func(t *testing.T, old *version) {
		n, check := filled(t, old)
		n.stop(t)
		expectWhole(t, n, current(), check)
	})
}

func TestStoreOpensWholeAfterACrash(t *testing.T) {
	forEachRelease(t, func(t *testing.T, old *version) {
		n, check := filled(t, old)
		n.process.Kill()
		expectWhole(t, n, current(), check)
	})
}

// A backup has the store. The files beside it, such as the accounts, stay where they are.
func TestBackupIsRestoredWhole(t *testing.T) {
	forEachRelease(t, func(t *testing.T, old *version) {
		n, check := filled(t, old)
		backup := filepath.Join(n.dir, "backup.tar")
		run(t, old.command("db", "backup", "-c", n.conf, backup))
		n.process.Kill()
		store := filepath.Join(n.dir, "data", "mosquitto.db.unio")
		_, err := os.Stat(store)
		must(t, err)
		must(t, os.RemoveAll(store))
		n.configure(t, current())
		run(t, current().command("db", "restore", "-c", n.conf, backup))
		expectWhole(t, n, current(), check)
	})
}

// The first release cannot read later stores. If it started on one, it would write into it.
func TestFirstReleaseRefusesLaterStores(t *testing.T) {
	skipIfNewestOnly(t)
	t.Parallel()
	refuse := func(t *testing.T, n *node, check check) {
		n.stop(t)
		n.expectRefusedStart(t, release(t, first), "format")
		expectWhole(t, n, current(), check)
	}
	t.Run("written", func(t *testing.T) {
		t.Parallel()
		n, check := filled(t, current())
		refuse(t, n, check)
	})
	t.Run("upgraded", func(t *testing.T) {
		t.Parallel()
		n, check := filled(t, release(t, first))
		n.stop(t)
		n.start(t, current())
		refuse(t, n, check)
	})
}

// The second release does not keep the first one out, which then leaves keys of its own behind.
func TestStoreOpensWholeAfterTheFirstReleaseWasStartedOnIt(t *testing.T) {
	skipIfNewestOnly(t)
	t.Parallel()
	t.Run("large", func(t *testing.T) {
		t.Parallel()
		n, check := filled(t, release(t, second))
		n.stop(t)
		// It writes its format. Then it fails if it takes a key of some shard for one of its own.
		n.launch(t, release(t, first))
		n.process.Await(running + "|Error: store: ")
		n.process.Kill()
		expectWhole(t, n, current(), check)
	})
	t.Run("small", func(t *testing.T) {
		t.Parallel()
		n := newNode(t)
		n.start(t, release(t, second))
		check := fillShared(t, n, release(t, second))
		n.stop(t)
		n.start(t, release(t, first))
		subscribe(t, n.addr, durable("stray"), "stray")
		publish(t, n.addr, "stray", "queued")
		n.stop(t)
		expectWhole(t, n, current(), check)
	})
}
