//go:build unix

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// onlyParsed says why the examples that contain a text are not run.
var onlyParsed = map[string]string{
	"unio advise":      "waits for a device",
	"unio bench":       "loads the default port for a long time",
	"unio stream":      "needs a stream",
	"unio trace":       "runs until it is interrupted",
	"unio init\n":      "asks on a terminal",
	"/etc/unio":        "needs the package",
	"https://":         "needs another host",
	"aws iot":          "needs an account at AWS",
	"unio kick se":     "needs a connected client",
	"unio ask":         "needs a connected client",
	"unio -c":          "runs until it is stopped",
	"unio -p":          "runs until it is stopped",
	"--follow":         "runs until it is interrupted",
	"unio pub":         "needs a broker at the default port",
	"unio sub":         "needs a broker at the default port",
	"unio rr":          "needs a broker at the default port",
	"unio ctrl":        "needs a broker at the default port",
	"unio test":        "needs a broker at the default port",
	"unio passwd":      "asks for a password",
	"unio migrate":     "needs an installed Mosquitto",
	"unio user passwd": "asks for a password",
	"unio user remove": "needs an added device",
	"unio service":     "changes the machine",
}

func TestTheExamplesOfTheHelpWorkAsPrinted(t *testing.T) {
	t.Parallel()
	shell, port := shellWithBroker(t)
	shell(t, fmt.Sprintf("unio pub -h 127.0.0.1 -p %d -i sensor-7 -c -q 1 -t a -n", port))
	for _, example := range examplesOf(cli.Command("")) {
		run := true
		for text := range onlyParsed {
			run = run && !strings.Contains(example, text)
		}
		if run {
			shell(t, example)
			continue
		}
		args := shell(t, `unio() { printf '%s\n' "$@" >&2; }
			sudo() { "$@"; }; aws() { :; }; wireshark() { :; }; pidof() { echo 1; };`+example)
		if err := parse(strings.Split(strings.TrimSpace(args), "\n")); err != nil {
			t.Errorf("%s: %v", example, err)
		}
	}
}

// parse checks the flags and the arguments of a command without running it.
func parse(args []string) error {
	cmd, rest, err := cli.Command("").Find(args)
	if err != nil {
		return err
	}
	if cmd.DisableFlagParsing { // Mosquitto's tools parse these flags themselves.
		return cmd.Flags().Parse(rest)
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	if err := cmd.ValidateFlagGroups(); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

// examplesOf returns the examples of a command and its subcommands, each as one line.
func examplesOf(cmd *cobra.Command) (all []string) {
	for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
		// export would hide the exit status
		all = append(all, strings.TrimPrefix(strings.TrimSpace(line), "export ")+"\n")
	}
	for _, sub := range cmd.Commands() {
		all = append(all, examplesOf(sub)...)
	}
	return all
}

// shellWithBroker starts a broker. It returns its port, and a function that runs a script for which
// this broker has the default admin socket.
func shellWithBroker(t *testing.T) (shell func(*testing.T, string) string, port int) {
	t.Helper()
	dir, err := os.MkdirTemp(filepath.Dir(clitest.Binary), "") // a socket needs a short path
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "RUNTIME_DIRECTORY="+dir, "PATH="+filepath.Dir(clitest.Binary))
	port = testenv.FreePort(t)
	broker := exec.Command(clitest.Binary, "-c", clitest.File(t, "user root", "things true",
		"allow_anonymous true", fmt.Sprintf("listener %d 127.0.0.1", port),
		"admin_listener 0 "+filepath.Join(dir, "admin.sock"),
		fmt.Sprintf("admin_listener %d 127.0.0.1", testenv.FreePort(t))))
	broker.Env, broker.Dir = env, dir
	clitest.Launch(t, broker).Await("running$")
	return func(t *testing.T, script string) string {
		t.Helper()
		cmd := testenv.Command(t, "sh", "-c", script)
		cmd.Env, cmd.Dir = env, dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}, port
}
