//go:build unix

package stored_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
)

// install writes the files of a Mosquitto installation, and returns its folder and its
// configuration. In the lines, DIR is the folder.
func install(t *testing.T, texts map[string]string) (dir, conf string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "mosquitto")
	if err := os.Chmod(filepath.Dir(filepath.Dir(dir)), 0o755); err != nil {
		// the broker's user must be able to enter it
		t.Fatal(err)
	}
	for name, text := range texts {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil {
			err = os.WriteFile(path, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir, filepath.Join(dir, "mosquitto.conf")
}

func TestWhatHindersAMigrationHasItsRemedy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lines  string
		status int
		want   []string
	}{
		"a half-installed system": {
			"listener 1883\npassword_file DIR/passwd\ninclude_dir DIR/conf.d", exit.Invalid,
			[]string{
				"UNIO/unio.conf:3: password_file: the password file cannot be read",
				"'unio passwd -c UNIO/passwd USER' creates it",
				":4: include_dir: expected a directory to read",
			},
		},
		"a plugin": {
			"listener 1883\nauth_plugin DIR/go-auth.so\nauth_opt_pg_host db", exit.Plugin,
			[]string{
				"UNIO/unio.conf:3: auth_plugin: Unio loads no plugins",
				":4: auth_opt_pg_host: use instead auth_sql_url postgres://",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, conf := install(t, map[string]string{"mosquitto.conf": c.lines + "\n"})
			to := filepath.Join(filepath.Dir(dir), "unio")
			_, got := told(t, c.status, "migrate", "--to", to, conf)
			for _, want := range c.want {
				if !strings.Contains(strings.ReplaceAll(got, to, "UNIO"), want) {
					t.Errorf("no %q in\n%s", want, got)
				}
			}
		})
	}
	_, conf := install(t, map[string]string{"mosquitto.conf": "listener 1883\n"})
	if _, got := told(t, exit.Failure, "migrate", "--to", "/proc/unio",
		conf); !strings.Contains(got, "nothing was written") {
		t.Errorf("a folder that cannot be made: %s", got)
	}
}

func TestACheckNamesTheOtherDefaultsOfBridges(t *testing.T) {
	t.Parallel()
	dir, conf := install(t, map[string]string{"mosquitto.conf": "listener 1883\n" +
		"connection a\naddress hub:8883\ntopic a/# out\ntopic b/# out 0\n" +
		"connection b\naddress hub\ntopic c/# in 1\nbridge_protocol_version mqttv311\n"})
	got, _ := told(t, 0, "migrate", "--check", "--to", filepath.Join(filepath.Dir(dir), "unio"),
		conf)
	got = strings.Join(strings.Fields(got), " ")
	for _, want := range []string{
		":2: connection: the bridge tries MQTT 5.0 first", ":3: address: the bridge uses TLS",
		":4: topic: messages keep their QoS up to 1",
	} {
		if !strings.Contains(got, want) || strings.Count(got, "Mosquitto's default,") != 3 {
			t.Errorf("want three notes, one with %q, in %s", want, got)
		}
	}
}

func TestACheckPassesAPluginThatIsConverted(t *testing.T) {
	t.Parallel()
	dir, conf := install(t, map[string]string{"mosquitto.conf": "listener 1883\n" +
		"auth_plugin DIR/go-auth.so\nauth_opt_backends redis\nauth_opt_redis_host 127.0.0.1\n"})
	got, _ := told(t, 0, "migrate", "--check", "--to", filepath.Join(filepath.Dir(dir), "unio"),
		conf)
	if !strings.Contains(got, "go-auth is converted") {
		t.Errorf("got %s", got)
	}
}
