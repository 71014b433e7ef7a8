//go:build linux || darwin || freebsd

package access

import (
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

func TestTheCommandAndTheBrokerKeepEachOthersChanges(t *testing.T) {
	withFile(t, func(f *passwordFile) {
		unlock, err := files.Lock(f.path)
		f.check(err)
		e, err := auth.OpenEditor(f.path)
		f.check(err)
		e.Delete("ann")
		changed := make(chan error)
		go func() { changed <- f.edit(f.adding("eve")) }()
		synctest.Wait()
		f.check(e.Save())
		unlock()
		f.check(<-changed)
		f.expectLines("bob", "eve")
	})
}
