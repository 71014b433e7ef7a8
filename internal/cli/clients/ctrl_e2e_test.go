//go:build e2e && unix

package clients_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestCtrlPrintsWhatMosquittosDoes compares the output with that of Debian's mosquitto_ctrl 2.0.
// The test ignores some differences: 2.0 has narrower columns and no full stop after an error, and
// it prints the labels of empty lists. The exit status is the same, because unio is called by the
// name mosquitto_ctrl.
func TestCtrlPrintsWhatMosquittosDoes(t *testing.T) {
	t.Parallel()
	testenv.File(t, "/usr/bin/mosquitto_ctrl", "mosquitto")
	link := filepath.Join(t.TempDir(), "mosquitto_ctrl")
	if err := os.Symlink(clitest.Binary, link); err != nil {
		t.Fatal(err)
	}
	path, port := dynsecFile(t), testenv.FreePort(t)
	clitest.Run(t, "-c", clitest.File(t, "user root", fmt.Sprintf("listener %d 127.0.0.1", port),
		"plugin mosquitto_dynamic_security", "plugin_opt_config_file "+path)).Await("running$")
	said := func(program, command string) string {
		args := append([]string{
			"-h", "127.0.0.1", "-p", strconv.Itoa(port), "-u", "admin", "-P", "secret", "dynsec",
		}, strings.Fields(command)...)
		out, err := testenv.Command(t, program, args...).CombinedOutput()
		_, text, _ := strings.Cut(string(out), "\n\n") // the text after the warning
		var lines []string
		for line := range strings.Lines(text) {
			words := strings.Join(strings.Fields(strings.TrimSuffix(line, ".\n")), " ")
			if words != "Roles:" && words != "Groups:" {
				lines = append(lines, words)
			}
		}
		return fmt.Sprint(strings.Join(lines, "\n"), err)
	}
	for _, c := range ctrlCommands {
		switch {
		case c.want == "" && c.error == "":
			said(link, c.command)
		case strings.Contains(c.command, "getDetails"), strings.Contains(c.want, "Disabled"):
			// only 2.1 has them
		default:
			ours, theirs := said(link, c.command), said("mosquitto_ctrl", c.command)
			if ours != theirs {
				t.Errorf("%s: %q, mosquitto_ctrl %q", c.command, ours, theirs)
			}
		}
	}
}
