package lang

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var update = flag.Bool("update", false, "write the tables of docs/flows.md anew")

const manual = "../../../docs/flows.md"

// TestTheManualHasEveryFunction checks the tables of the manual; -update writes them.
func TestTheManualHasEveryFunction(t *testing.T) {
	text := testenv.ReadFile(t, manual)
	page := string(text)
	for marker, table := range map[string]string{
		"<!-- attributes -->\n": attributeTable(), "<!-- functions -->\n": functionTables(),
	} {
		before, rest, found := strings.Cut(page, marker)
		_, after, ended := strings.Cut(rest, "<!-- end -->")
		if !found || !ended {
			t.Fatalf("%s has no part %q", manual, marker)
		}
		page = before + marker + table + "<!-- end -->" + after
	}
	if *update {
		if err := os.WriteFile(manual, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page != string(text) {
		t.Errorf("the tables of %s are old: run go test ./internal/flow/lang -update", manual)
	}
}

func attributeTable() string {
	var b strings.Builder
	b.WriteString("| Name | |\n|---|---|\n")
	for _, a := range attributes {
		fmt.Fprintf(&b, "| `%s` | %s |\n", a.name, a.doc)
	}
	return b.String()
}

func functionTables() string {
	var b strings.Builder
	cell := strings.NewReplacer("|", `\|`).Replace
	for _, g := range function.Groups() {
		fmt.Fprintf(&b, "\n### %s\n\n| Function | | Example |\n|---|---|---|\n", g.Title)
		for _, f := range g.Functions {
			only, result := "", ""
			switch f.Only {
			case function.OnlyAWS:
				only = "In `aws`: "
			case function.OnlyEMQX:
				only = "In `emqx`: "
			}
			if f.Result != "" {
				result = " is `" + f.Result + "`"
			}
			fmt.Fprintf(&b, "| `%s(%s)` | %s%s | `%s`%s |\n", f.Name, f.Params, only, cell(f.Doc),
				cell(f.Example), cell(result))
		}
	}
	b.WriteString("\n")
	return b.String()
}
