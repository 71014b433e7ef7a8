//go:build unix

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestUnsupportedPluginsAreRefused(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"plugin /usr/lib/other.so":                                                                      ":1: plugin: Unio loads no plugins, so it cannot use /usr/lib/other.so; delete this line",
		"plugin /usr/lib/mosquitto_dynamic_security.so":                                                 ":1: plugin: expected plugin_opt_config_file below it",
		"global_plugin x\nplugin_load a y\nauth_plugin z":                                               ":3: auth_plugin: Unio loads no plugins",
		"listener 1883\nplugin mosquitto_dynamic_security\nplugin_opt_config_file /nowhere/dynsec.json": ":2: plugin: dynamic security: ",
	} {
		p := clitest.Run(t, "-c", clitest.File(t, strings.Split(lines, "\n")...))
		status := exit.Plugin
		if strings.Contains(lines, "nowhere") {
			// Unio supports this plugin, but cannot create its file
			status = exit.Invalid
		}
		if got := p.Status(); got != status || !strings.Contains(p.Text(), want) {
			t.Errorf("%s: status %d, %s, want %s", lines, got, p.Text(), want)
		}
	}
}

func TestAMissingDynamicSecurityFileIsCreated(t *testing.T) {
	t.Parallel()
	p, port := startWithoutDynsecFile(t, "twelve bytes")
	clitest.ExpectRun(t, 0, "admin\n", clitest.PlainWarning, "ctrl", "-h", "127.0.0.1", "-p",
		fmt.Sprint(port), "-u", "admin", "-P", "twelve bytes", "dynsec", "listClients")
	p.Terminate()
}

// startWithoutDynsecFile starts a broker that must create the file of dynamic security, with a
// password for the administrator. It returns the broker and its port.
func startWithoutDynsecFile(t *testing.T, password string) (*clitest.Process, int) {
	t.Helper()
	path := filepath.Join(openFolder(t), "dynsec.json")
	port := testenv.FreePort(t)
	conf := clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port),
		"plugin mosquitto_dynamic_security.so", "plugin_opt_config_file "+path)
	if p := clitest.Run(t, "--test-config", "-c", conf); p.Status() != exit.OK ||
		!strings.Contains(p.Text(), "the broker will create it") {
		t.Errorf("%s", p.Text())
	}
	cmd := exec.Command(clitest.Binary, "-c", conf)
	cmd.Env = append(os.Environ(), "MOSQUITTO_DYNSEC_PASSWORD="+password)
	p := clitest.Launch(t, cmd)
	p.Await("running$")
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	return p, port
}
