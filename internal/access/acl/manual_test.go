package acl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/generated"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const manual = "../../../docs/rules.md"

// TestManualHasTheTableOfAllConditions compares the table between the markers "<!-- conditions -->"
// and "<!-- end -->". With -update it writes the table.
func TestManualHasTheTableOfAllConditions(t *testing.T) {
	generated.Part(t, manual, "conditions", table())
}

func table() string {
	var b strings.Builder
	b.WriteString("| Key | Values | In rules about | |\n|---|---|---|---|\n")
	for _, k := range keys {
		values := map[kind]string{
			kindText: "text", kindHex: "64 digits", kindVersion: "`3.1`, `3.1.1` or `5`",
			kindYesNo:  "`yes` or `no`",
			kindNumber: fmt.Sprintf("number, %d to %d", k.low, k.high), kindAddress: "address",
		}[k.kind]
		actions := "all"
		if k.actions != 0 {
			actions = k.actions.String()
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.name, values, actions, k.doc)
	}
	return b.String()
}

// TestExamplesOfTheManualAreCorrect parses the example in docs/rules.md.
func TestExamplesOfTheManualAreCorrect(t *testing.T) {
	t.Parallel()
	text := testenv.ReadFile(t, manual)
	blocks := strings.Split(string(text), "```\n")
	n := 0
	for i := 1; i < len(blocks); i += 2 {
		if strings.HasPrefix(blocks[i], "rules_file") {
			continue
		}
		n++
		if w := mustParseRules(t, blocks[i]).Warnings(); len(w) > 0 {
			t.Errorf("an example has the warnings %v", w)
		}
	}
	if n == 0 {
		t.Error("no example was found")
	}
}
