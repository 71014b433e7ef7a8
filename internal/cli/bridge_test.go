//go:build unix

package cli_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Two brokers compete for the default admin socket. Only the admin listener can answer for the
// first one, and only the store for the second one.
func TestBridgeListAsksTheBrokerOfItsConfiguration(t *testing.T) {
	t.Setenv("RUNTIME_DIRECTORY", openFolder(t))
	for _, name := range []string{"first", "second"} {
		dir, remote := openFolder(t), fmt.Sprint("address 127.0.0.1:", testenv.FreePort(t))
		conf := clitest.File(t, "user root", "listener 0 "+dir+"/mqtt",
			fmt.Sprint("admin_listener ", testenv.FreePort(t)),
			"persistence true", "persistence_location "+dir,
			"connection "+name, remote, "topic a out", "connection after", remote, "topic b out")
		clitest.Run(t, "-c", conf).Await("running$")
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && name == "first" && d.Type() == fs.ModeSocket {
				return os.Remove(path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		status, out, errs := clitest.Unio("bridge", "list", "-c", conf)
		if status != 0 || !regexp.MustCompile(`\n`+name+` .*\nafter `).MatchString(out) {
			t.Errorf("%s: status %d\n%s%s", name, status, out, errs)
		}
		status, _, errs = clitest.Unio("ban", "x", "-c", conf)
		if (status == 0) != (name == "first") {
			t.Errorf("a ban for the %s broker: status %d\n%s", name, status, errs)
		}
	}
}
