package cli_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestWrongUsagePointsToTheHelpOfItsCommand(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args   string
		status int
		want   string
	}{
		{"--frob", 3, "Error: unknown flag: --frob\nSee 'unio --help'.\n"},
		{"frobnicate", 3, "Error: unknown command \"frobnicate\" for \"unio\"\nSee 'unio --help'.\n"},
		{"db x", 3, "Error: unknown argument \"x\"\nSee 'unio db --help'.\n"},
		{"db list --frob", 3, "Error: unknown flag: --frob\nSee 'unio db list --help'.\n"},
		{"test --frob", 2, "Error: unknown flag: --frob\nSee 'unio test --help'.\n"},
		{"passwd --frob", 1, "Error: unknown flag: --frob\nSee 'unio passwd --help'.\n"},
		{"help db frob", 3, "Error: no command or topic \"db frob\": 'unio help' lists them\n"},
	} {
		clitest.ExpectRun(t, c.status, "", c.want, strings.Fields(c.args)...)
	}
}

func TestHelpHasTopicsThatTheShellCompletes(t *testing.T) {
	t.Parallel()
	_, names, _ := clitest.Unio("__complete", "help", "")
	for topic, want := range map[string]string{
		"configuration": "--test-config", "signals": "SIGHUP",
		"exit-status": "13", "environment": "PUID",
	} {
		if _, text, _ := clitest.Unio("help", topic); !strings.Contains(text, want) {
			t.Errorf("help %s has no %s:\n%s", topic, want, text)
		}
		if !strings.Contains(names, "\n"+topic+"\t") {
			t.Errorf("%s is not completed:\n%s", topic, names)
		}
	}
}

func TestTheHelpListsCommandsByWhatTheyAreFor(t *testing.T) {
	t.Parallel()
	_, text, _ := clitest.Unio("help")
	_, rest, found := strings.Cut(text, "\nAdditional Commands:\n")
	rest, _, _ = strings.Cut(rest, "\n\n")
	var names []string
	for line := range strings.Lines(rest) {
		names = append(names, strings.Fields(line)[0])
	}
	if got := strings.Join(names, " "); !found || got != "completion help version" {
		t.Errorf("in no group: %s", got)
	}
}

func TestTheManualListsEveryCommand(t *testing.T) {
	t.Parallel()
	manual := string(testenv.ReadFile(t, "../../docs/tools.md"))
	_, completions, _ := clitest.Unio("__complete", "")
	if !strings.Contains(completions, "\nstatus\t") {
		t.Fatalf("the shell is offered no commands:\n%s", completions)
	}
	for line := range strings.Lines(completions) {
		name, _, isCommand := strings.Cut(line, "\t")
		// The manual describes these two below its table.
		if !isCommand || name == "help" || name == "completion" {
			continue
		}
		if !strings.Contains(manual, "\n| `unio "+name+"` |") {
			t.Errorf("the table in docs/tools.md lacks unio %s", name)
		}
	}
}

func TestTheShellCompletesTheFlagsOfMosquittosTools(t *testing.T) {
	t.Parallel()
	for tool, flag := range map[string]string{
		"pub": "--retain", "sub": "--count", "rr": "--latency", "ctrl": "--host",
	} {
		_, flags, _ := clitest.Unio("__complete", tool, "--")
		if !strings.Contains(flags, flag+"\t") {
			t.Errorf("%s: no %s in:\n%s", tool, flag, flags)
		}
	}
}

func TestClusterTokenAsksForTheConfiguration(t *testing.T) {
	t.Parallel()
	clitest.ExpectRun(t, 1, "", "Error: expected -c with the broker's configuration file\n",
		"cluster", "token")
}
