//go:build unix

package disk_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// partial is the Replicator of a store that has no shard itself. Another store has them.
type partial struct {
	loopback
	other *disk.Store
	fails int // how often the other store gives less than a shard
}

func (p *partial) Gather() (absent []byte, err error) {
	for shard := range store.Shards {
		absent = append(absent, byte(shard))
	}
	return absent, nil
}

func (p *partial) Copy(shard byte, read func(io.Reader) error) error {
	var b bytes.Buffer
	if err := p.other.Export(&b, shard); err != nil {
		return err
	}
	if p.fails > 0 {
		p.fails--
		if err := read(bytes.NewReader(b.Bytes()[:b.Len()/2])); !errors.Is(err, disk.ErrExport) {
			return errors.New("half a shard is accepted")
		}
	}
	return read(&b)
}

func TestABackupHasTheShardsOfOtherMachines(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	want := contents(t, dir)
	p := &partial{other: opened(t, dir, store.Recovery{}), fails: 100}
	s := openWith(t, filepath.Join(t.TempDir(), "store"), disk.Options{Replicator: p})
	startStore(t, s, store.Recovery{})
	var b bytes.Buffer
	if err := s.Backup(&b); err != nil {
		t.Fatal(err)
	}
	got := contents(t, restored(t, b.Bytes()))
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	closed(t, s)
	closed(t, p.other)
}
