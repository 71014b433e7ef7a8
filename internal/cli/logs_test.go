//go:build unix

package cli_test

import (
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestLogsPrintsTheLastLinesWithAReadableTime(t *testing.T) {
	t.Parallel()
	conf := clitest.StartNode(t, "admin_listener off").File()
	awaitOutput(t, `^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d: .*running$`, "logs", "-c", conf)
	for _, lines := range []int{0, 2} {
		out := succeed(t, "logs", "-c", conf, "-n", strconv.Itoa(lines))
		if strings.Count(out, "\n") != lines {
			t.Errorf("-n %d:\n%s", lines, out)
		}
	}
	status, _, errs := clitest.Unio("logs", "-c", conf, "-n", "1001")
	if status != exit.Invalid || !strings.Contains(errs, "0 to 1000") {
		t.Errorf("status %d\n%s", status, errs)
	}
}

func TestLogsFollowsUntilItIsInterrupted(t *testing.T) {
	t.Parallel()
	n := clitest.StartNode(t, "allow_anonymous true", "admin_listener off")
	var out testenv.Buffer
	logs := clitest.RunTo(t, &out, "logs", "-c", n.File(), "--follow", "--json-array")
	awaitText := func(text string) {
		testenv.Until(t, "the log has "+text,
			func() bool { return strings.Contains(out.String(), text) })
	}
	awaitText("running")
	succeed(t, "pub", "-h", "127.0.0.1", "-p", strconv.Itoa(n.Port), "-i", "pump", "-t", "a", "-n")
	awaitText("pump")
	logs.Signal(os.Interrupt)
	if status := logs.Status(); status != exit.OK {
		t.Errorf("status %d\n%s", status, logs.Text())
	}
	var lines []struct{ Seq int }
	if err := json.Unmarshal([]byte(out.String()), &lines); err != nil {
		t.Fatalf("%v in\n%s", err, out.String())
	}
	for i, line := range lines {
		if line.Seq != i+1 {
			t.Fatalf("a line is missing or repeated:\n%s", out.String())
		}
	}
}
