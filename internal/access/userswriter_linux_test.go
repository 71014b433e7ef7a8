package access

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/access/auth"
)

// mosquitto_passwd takes no lock. It truncates the file, and fills it again.
func TestAChangeWaitsForAProgramThatRewritesTheFileInPlace(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		text := f.text()
		other, err := os.OpenFile(f.path, os.O_RDWR|os.O_TRUNC, 0)
		f.check(err)
		changed := make(chan error)
		go func() {
			_, _, err := f.change(f.path, func(e auth.UserEditor) error {
				_, err := e.Set("eve", f.hash)
				return err
			})
			changed <- err
		}()
		synctest.Wait()
		_, err = other.WriteString(text)
		f.check(err)
		f.check(other.Close())
		f.check(<-changed)
		f.expectLines("bob", "ann", "eve")
	})
}

func TestAnAppendedChangeOutlastsAProgramThatHasReadTheFileBefore(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		text := f.text()
		var other *os.File
		changed := make(chan error)
		go func() {
			_, _, err := f.change(f.path, func(e auth.UserEditor) (err error) {
				e.Delete("bob")
				other, err = os.OpenFile(f.path, os.O_RDWR, 0)
				return err
			})
			changed <- err
		}()
		synctest.Wait()
		f.check(other.Truncate(0))
		_, err := other.WriteString(text)
		f.check(err)
		f.check(other.Close())
		f.check(<-changed)
		f.close()
		f.expectLines("ann")
	})
}
