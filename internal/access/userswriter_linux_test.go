package access

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/access/auth"
)

// mosquitto_passwd takes no lock. It truncates the file, and fills it again.
func TestAChangeWaitsForAProgramThatRewritesTheFileInPlace(t *testing.T) {
	withFile(t, func(f *passwordFile) {
		text := f.text()
		other, err := os.OpenFile(f.path, os.O_RDWR|os.O_TRUNC, 0)
		f.check(err)
		changed := make(chan error)
		go func() { changed <- f.edit(f.adding("eve")) }()
		synctest.Wait()
		_, err = other.WriteString(text)
		f.check(err)
		f.check(other.Close())
		f.check(<-changed)
		f.expectLines("bob", "ann", "eve")
	})
}

func TestAChangeOutlastsAProgramThatHasReadTheFileBefore(t *testing.T) {
	withFile(t, func(f *passwordFile) {
		text := f.text()
		var other *os.File
		changed := make(chan error)
		go func() {
			changed <- f.edit(func(e *auth.Editor) (err error) {
				e.Delete("bob")
				if other == nil {
					other, err = os.OpenFile(f.path, os.O_RDWR, 0)
				}
				return err
			})
		}()
		synctest.Wait()
		f.check(other.Truncate(0))
		_, err := other.WriteString(text)
		f.check(err)
		f.check(other.Close())
		f.check(<-changed)
		f.expectLines("ann")
	})
}
