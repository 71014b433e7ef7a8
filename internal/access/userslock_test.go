//go:build linux || darwin || freebsd

package access

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

func TestTheCommandAndTheBrokerKeepEachOthersChanges(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		unlock, err := files.Lock(f.path)
		f.check(err)
		e, err := auth.OpenEditor(f.path)
		f.check(err)
		e.Delete("ann")
		changed := make(chan error)
		go func() {
			_, _, err := f.change(f.path, func(e auth.UserEditor) error {
				_, err := e.Set("eve", f.hash)
				return err
			})
			changed <- err
		}()
		synctest.Wait()
		f.check(e.Save())
		unlock()
		f.check(<-changed)
		<-time.After(2 * time.Second)
		f.expectLines("bob", "eve")
	})
}
