package lang

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/testkit/generated"
)

const manual = "../../../docs/flows-sql.md"

// TestTheManualHasEveryFunction checks the tables of the manual; -update writes them.
func TestTheManualHasEveryFunction(t *testing.T) {
	generated.Part(t, manual, "attributes", attributeTable())
	generated.Part(t, manual, "functions", functionTables())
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
