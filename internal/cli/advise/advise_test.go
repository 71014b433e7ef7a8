package advise

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// execute runs the command, which waits only a moment for a device.
func execute(dir string, args ...string) (string, error) {
	var out strings.Builder
	cmd := Command()
	cmd.SetArgs(append([]string{
		"--dir", dir, "--listen", "127.0.0.1:0", "--timeout", "2ms", "--hold", "1ms",
	}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SilenceUsage = true
	err := cmd.Execute()
	return out.String(), err
}

func TestWrongArgumentsAreExplained(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"TLS_Frob":                  `unknown test "TLS_Frob"`,
		"--listen 8883":             "expected HOST:PORT",
		"--list --listen :0":        "add --name",
		"--name a/b":                "expected a host name",
		"--hold 1h":                 "above --hold",
		"--topic a/#":               "without wildcards",
		"--shadow a/b":              "expected letters",
		"--desired [1]":             "--desired: expected a JSON object",
		`--desired {"a":null}`:      "other than null",
		"--job-document {":          "--job-document: expected a JSON object",
		"--junit no/such/place.xml": "--junit",
	} {
		_, err := execute(t.TempDir(), strings.Fields(args)...)
		if exit.Status(err) != exit.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestListNamesAllTests(t *testing.T) {
	t.Parallel()
	out, err := execute(t.TempDir(), "--list")
	if err != nil || strings.Count(out, "\n") != len(tests) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestFailureSetsTheExitStatus(t *testing.T) {
	t.Parallel()
	out, err := execute(t.TempDir(), "MQTT_Connect")
	want := "FAIL    MQTT_Connect: expected a connection within 2ms\n" +
		"0 passed, 0 with a warning, 1 failed, 0 skipped\n"
	if exit.Status(err) != exit.Failure || out != want {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestAuthorityIsCreatedOnceAndNeverReplaced(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	created, err := authority(dir, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := authority(dir, io.Discard); err != nil || !again.Cert.Equal(created.Cert) {
		t.Errorf("another CA, or %v", err)
	}
	if err := os.Remove(caFile(dir, "key")); err != nil {
		t.Fatal(err)
	}
	if _, err := authority(dir, io.Discard); err == nil ||
		!bytes.Equal(testenv.ReadFile(t, caFile(dir, "crt")), created.CertPEM()) {
		t.Errorf("without its key: %v", err)
	}
}
