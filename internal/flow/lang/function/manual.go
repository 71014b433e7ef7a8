package function

import (
	_ "embed"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
)

// manual has a line for each function. It says how the function is called, what it does, an
// example, and the result of that.
//
//go:embed manual.txt
var manual string

// describe gives the functions what the manual says about them.
func describe(groups []Group) {
	texts := make(map[string]string)
	for line := range strings.Lines(manual) {
		if name, _, found := strings.Cut(line, "("); found && line[0] != '#' {
			head, _, _ := strings.Cut(line, " | ")
			texts[name+head[strings.LastIndexByte(head, ')')+1:]] = strings.TrimSuffix(line, "\n")
		}
	}
	for _, g := range groups {
		for i := range g.Functions {
			f := &g.Functions[i]
			key := f.Name
			switch f.Only {
			case OnlyAWS:
				key += " " + syntax.AWS.String()
			case OnlyEMQX:
				key += " " + syntax.EMQX.String()
			}
			parts := append(strings.Split(texts[key], " | "), "", "", "")
			head := parts[0]
			f.Params = strings.TrimPrefix(
				head[:max(strings.LastIndexByte(head, ')'), 0)],
				f.Name+"(",
			)
			f.Doc, f.Example, f.Result = parts[1], parts[2], parts[3]
		}
	}
}
