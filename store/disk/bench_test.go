package disk_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/storetest"
)

// BenchmarkCommit measures a commit without the time of a disk. The files are in memory, because
// the sync of a real disk would hide everything else.
func BenchmarkCommit(b *testing.B) {
	storetest.Bench(b, func(b *testing.B) store.Store {
		return openWith(b, "store",
			disk.Options{FS: vfs.NewMem(), Failed: func(err error) { b.Error(err) }})
	})
}

// BenchmarkImportShards measures what a new node of a cluster does for 200,000 sessions with a
// message each.
func BenchmarkImportShards(b *testing.B) {
	var content disk.Content
	for i := range 200_000 {
		message := &store.Message{Topic: "t", Payload: make([]byte, 64), QoS: 1}
		content.Sessions = append(content.Sessions, disk.Session{
			Session: store.Session{ClientID: fmt.Sprint("device-", i), Expiry: store.ExpiryNever},
			Queue:   []store.Delivery{{Message: message, QoS: 1}},
		})
	}
	start := func(dir string) *disk.Store {
		s := openWith(b, dir, disk.Options{})
		if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
			b.Fatal(err)
		}
		return s
	}
	dir := filepath.Join(b.TempDir(), "store")
	if err := disk.Import(dir, &content, disk.NewFolder{}); err != nil {
		b.Fatal(err)
	}
	from := start(dir)
	defer from.Close()
	var exports [store.Shards]bytes.Buffer
	for shard := range exports {
		if err := from.Export(&exports[shard], byte(shard)); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		to := start(filepath.Join(b.TempDir(), "store"))
		var err error
		for shard := range exports {
			err = errors.Join(err, to.Import(bytes.NewReader(exports[shard].Bytes()), byte(shard)))
		}
		if err := errors.Join(err, to.Close()); err != nil {
			b.Fatal(err)
		}
	}
}
