package operator

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// runAt runs a command at a broker that gives one answer to all requests.
func runAt(
	t *testing.T, answer string, command func(*target) *cobra.Command, args ...string,
) (stdout, stderr string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answer) // The command reports a lost answer.
	}))
	defer server.Close()
	broker := &target{}
	cmd := command(broker)
	broker.prepare(cmd)
	var out, errs strings.Builder
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SetArgs(append(args, "--url", server.URL, "--key", "key"))
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return out.String(), errs.String()
}

// itemsOf returns an answer with a number of items, and a total.
func itemsOf(n int, total string) string {
	return `{"items":[{}` + strings.Repeat(`,{}`, n-1) + `],"total":` + total + `}`
}

func TestAListOfJSONSaysThatItIsCut(t *testing.T) {
	t.Parallel()
	peek := func(t *target) *cobra.Command { return (&streamTarget{target: t}).peek() }
	for name, test := range map[string]struct {
		command      func(*target) *cobra.Command
		args, answer string
		lines        int
		warning      string
	}{
		"clients":  {(*target).clients, "", itemsOf(100, "166"), 100, "100 of 166 clients"},
		"sessions": {(*target).sessions, "", itemsOf(100, "166"), 100, "--limit N"},
		"top":      {(*target).top, "", itemsOf(20, "166"), 1, "20 of 166 clients"},
		"retained": {(*target).retained, "", itemsOf(100, "0"), 100, "--limit N"},
		"peek":     {peek, "jobs", itemsOf(11, "0"), 10, "--count N"},
		"history":  {(*target).status, "--history", itemsOf(1000, "0"), 1, "the newest 1000"},

		"all clients":  {(*target).clients, "", itemsOf(100, "100"), 100, ""},
		"all retained": {(*target).retained, "", itemsOf(99, "0"), 99, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, errs := runAt(t, test.answer, test.command, strings.Fields(test.args+" --json")...)
			if lines := strings.Count(out, "\n"); lines != test.lines {
				t.Errorf("got %d lines, want %d", lines, test.lines)
			}
			if !strings.Contains(errs, test.warning) || test.warning == "" && errs != "" {
				t.Errorf("got %q, want %q", errs, test.warning)
			}
		})
	}
}

func TestAMistypedCauseIsNamedWithTheValidOnes(t *testing.T) {
	t.Parallel()
	out, errs := runAt(t, `{}`, (*target).clients, "--cause", "keepalive")
	if out != "None.\n" || !strings.Contains(errs, `"keepalive"`) ||
		!strings.Contains(errs, " keep_alive, ") {
		t.Errorf("got %q and %q", out, errs)
	}
	for _, cause := range []string{"keep_alive", "crash", "unknown"} {
		if _, errs := runAt(t, `{}`, (*target).clients, "--cause", cause); errs != "" {
			t.Errorf("%s: got %q", cause, errs)
		}
	}
}

func TestStatusNamesANodeThatTheCountOfClientsLacks(t *testing.T) {
	t.Parallel()
	_, errs := runAt(t, `{"missing":["b:7883"]}`, (*target).status)
	if !strings.HasPrefix(errs, "Warning: b:7883 is not responding") {
		t.Errorf("got %q", errs)
	}
}

func TestATenantIsToldOfAMissingNodeWithoutItsName(t *testing.T) {
	t.Parallel()
	_, errs := runAt(t, `{"missing":["(hidden)"]}`, (*target).status)
	if !strings.HasPrefix(errs, "Warning: a node is not responding") {
		t.Errorf("got %q", errs)
	}
}

func TestTheGapsOfARecordDoNotNameHiddenNodes(t *testing.T) {
	t.Parallel()
	var errs strings.Builder
	cmd := new(cobra.Command)
	cmd.SetErr(&errs)
	warnOfGaps(cmd, []string{"(hidden)", "(hidden)"}, 0, nil)
	if !strings.HasPrefix(errs.String(), "Warning: 2 nodes are not responding") {
		t.Errorf("got %q", errs.String())
	}
}
