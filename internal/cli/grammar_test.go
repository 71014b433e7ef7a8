package cli_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/testkit/clitest"
)

// The reasons that several exceptions have.
const (
	imitates    = "it has the flags and the output of Mosquitto's tool"
	anyBroker   = "it connects to any broker by its address"
	certFolder  = "it works on a folder of certificates"
	flowFiles   = "it works on statements and flow files, without a broker"
	writesFiles = "its result is files, and it prints only a report for people"
	onlyStatus  = "its result is the exit status"
	runsABroker = "it runs the broker, and prints the log"
)

// withoutConfig says why a command takes no configuration file.
var withoutConfig = map[string]string{
	"unio pub": imitates, "unio sub": imitates, "unio rr": imitates, "unio ctrl": imitates,
	"unio passwd": imitates,
	"unio bench":  anyBroker, "unio test": anyBroker,
	"unio cert server": certFolder, "unio cert client": certFolder, "unio cert renew": certFolder,
	"unio cert list": certFolder,
	"unio flow eval": flowFiles, "unio flow test": flowFiles, "unio flow check": flowFiles,
	"unio flow import":    flowFiles,
	"unio advise":         "it plays the broker for a device",
	"unio init":           "it writes the configuration, into the folder of --dir",
	"unio home-assistant": "it writes the configuration from the app's options",
	"unio version":        "it is about the program, not about a broker",
}

// withoutJSON says why a command has no flags for JSON.
var withoutJSON = map[string]string{
	"unio": runsABroker, "unio home-assistant": runsABroker,
	"unio pub": imitates, "unio sub": imitates, "unio rr": imitates, "unio ctrl": imitates,
	"unio passwd": imitates, "unio signal": imitates,
	"unio init": writesFiles, "unio migrate": writesFiles,
	"unio cert server": writesFiles, "unio cert client": writesFiles,
	"unio cert renew": writesFiles,
	"unio db backup":  writesFiles, "unio db restore": writesFiles,
	"unio db upgrade": writesFiles, "unio db salvage": writesFiles,
	"unio health":      onlyStatus,
	"unio flow import": "it prints a flow file, which is TOML",
}

// withoutList says why a group has no command list.
var withoutList = map[string]string{
	"unio":       "its commands are about different things",
	"unio admin": "it has two lists: 'admin user list' and 'admin key list'",
}

// mostUsed are the broker itself, and the commands that the manual and the console name most often.
var mostUsed = []string{
	"", "pub", "status", "passwd", "reload", "sub", "init", "bench", "explain", "migrate",
	"cluster status", "clients", "cluster join", "console", "flow eval", "cert server",
	"db backup", "test", "rules learn", "health", "advise", "rules try", "db restore",
	"cluster init", "ban", "flow check", "bridge list", "top", "thing key add", "admin key add",
	"trace", "sessions", "flow test", "stream read", "signal", "kick", "retained", "logs",
	"flow list",
}

// allCommands returns a new tree's commands and groups, without the topics of the help. It leaves
// out "unio service", which exists only on Windows.
func allCommands() []*cobra.Command {
	all := []*cobra.Command{cli.Command("")}
	for i := 0; i < len(all); i++ {
		for _, below := range all[i].Commands() {
			if below.Runnable() && below.CommandPath() != "unio service" {
				all = append(all, below)
			}
		}
	}
	return all
}

// doesWork reports whether a command does more than to group others.
func doesWork(cmd *cobra.Command) bool { return !cmd.HasSubCommands() || !cmd.HasParent() }

// checkRule checks that each command that a rule concerns either follows it or is an exception.
func checkRule(
	t *testing.T, rule string, exceptions map[string]string,
	concerns, follows func(*cobra.Command) bool,
) {
	t.Helper()
	unused := maps.Clone(exceptions)
	for _, cmd := range allCommands() {
		if !concerns(cmd) {
			continue
		}
		path := cmd.CommandPath()
		delete(unused, path)
		switch excepted, followed := exceptions[path] != "", follows(cmd); {
		case !followed && !excepted:
			t.Errorf("%s must %s, or be an exception with a reason", path, rule)
		case followed && excepted:
			t.Errorf("%s does %s: remove its exception", path, rule)
		}
	}
	for path := range unused {
		t.Errorf("%s is an exception, but the rule does not concern such a command", path)
	}
}

func TestEachCommandTakesTheConfigurationInAllSpellings(t *testing.T) {
	t.Parallel()
	checkRule(t, "take -c, --config and --config-file", withoutConfig, doesWork,
		func(cmd *cobra.Command) bool {
			for _, spelling := range []string{"--config-file", "--config", "-c"} {
				file := spelling[1:] + ".conf"
				if cmd.ParseFlags([]string{spelling, file}) != nil {
					return false
				}
				if got, _ := cmd.Flags().GetString("config-file"); got != file {
					return false
				}
			}
			return true
		})
}

func TestEachGroupHasAList(t *testing.T) {
	t.Parallel()
	checkRule(t, "have a command list", withoutList, (*cobra.Command).HasSubCommands,
		func(group *cobra.Command) bool {
			return slices.ContainsFunc(group.Commands(),
				func(cmd *cobra.Command) bool { return cmd.Name() == "list" })
		})
}

func TestEachCommandHasTheFlagsForJSON(t *testing.T) {
	t.Parallel()
	checkRule(t, "take --json, --jsonl and --json-array", withoutJSON, doesWork,
		func(cmd *cobra.Command) bool {
			err := cmd.ParseFlags([]string{"--json", "--jsonl", "--json-array"})
			return err == nil && !cmd.DisableFlagParsing
		})
}

// TestTheExamplesOfTheHelpWorkAsPrinted runs or parses each of these examples.
func TestTheMostUsedCommandsHaveAnExampleInTheirHelp(t *testing.T) {
	t.Parallel()
	for _, name := range mostUsed {
		words := strings.Fields(name)
		status, help, _ := clitest.Unio(append(words, "--help")...)
		_, examples, _ := strings.Cut(help, "\nExamples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		if status != 0 || !strings.Contains(examples, "unio "+name) {
			t.Errorf("unio %s --help has no example of this command:\n%s", name, help)
		}
	}
}
