//go:build e2e && unix

package listeners

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestExamplesOfTheManualStart starts the broker with each configuration in docs/listeners.md. It
// replaces the files and ports in them by those of the test.
func TestExamplesOfTheManualStart(t *testing.T) {
	t.Parallel()
	text := testenv.ReadFile(t, "../../../../docs/listeners.md")
	p := newPKI(t)
	if err := os.Mkdir(filepath.Join(p.dir, "www"), 0o700); err != nil {
		t.Fatal(err)
	}
	runDir := testenv.ShortDir(t)
	files := strings.NewReplacer(
		"/etc/unio/server.crt", p.server.file, "/etc/unio/server.key", p.server.pem,
		"/etc/unio/ca.crt", p.ca.file,
		"/etc/unio/ca.crl", p.ca.revoke(filepath.Join(p.dir, "crl")),
		"/etc/unio/acl",
		testenv.WriteFile(t, filepath.Join(p.dir, "acl"), "user client\ntopic readwrite #\n"),
		"/etc/unio/keys",
		testenv.WriteFile(t, filepath.Join(p.dir, "keys"), "device:"+pskKey+"\n"),
		"/etc/unio/passwords", testenv.WriteFile(t, filepath.Join(p.dir, "passwords"), ""),
		"/var/lib/unio", p.dir, "/var/www/unio", filepath.Join(p.dir, "www"), "/run/unio", runDir,
		"10.0.0.5", "127.0.0.1",
	)
	port := regexp.MustCompile(`(?m)^listener [1-9]\d*`)
	examples := regexp.MustCompile("(?s)```conf\n(.*?)```").FindAllStringSubmatch(string(text), -1)
	if len(examples) < 8 {
		t.Errorf("only %d examples", len(examples))
	}
	for _, e := range examples {
		conf := port.ReplaceAllStringFunc(files.Replace(e[1]), func(string) string {
			return "listener " + strconv.Itoa(testenv.FreePort(t))
		})
		// another broker may have the default place for operators
		b := startBroker(t, strings.Split(conf+"\nadmin_listener off", "\n")...)
		for _, line := range b.since(0) {
			if strings.HasPrefix(line, "Warning: ") &&
				!strings.Contains(line, "should not be run as root") {
				t.Errorf("%s\n%s", conf, line)
			}
		}
		b.stop()
	}
}
