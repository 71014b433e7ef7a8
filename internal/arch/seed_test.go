package arch

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// A failure that depends on the global generator of math/rand cannot be replayed.
func TestNoTestDrawsFromTheGlobalGenerator(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	for _, p := range tr.sorted() {
		for _, f := range p.files {
			for _, draw := range globalDraws(f) {
				t.Errorf("%s: %s draws from the global generator: use testenv.Random or "+
					"testenv.Seed, so that UNIO_TEST_SEED replays the test",
					tr.fset.Position(draw.Pos()), draw.Sel.Name)
			}
		}
	}
}

// globalDraws returns the uses of math/rand's global generator in a file of tests or their tools.
func globalDraws(f *file) []*ast.SelectorExpr {
	// Package testenv draws the seeds, and the ports, which must differ between processes.
	if !isTestCode(f) || strings.HasPrefix(f.path, "internal/testkit/testenv/") {
		return nil
	}
	var importNames []string
	for i, imported := range f.imports {
		if imported != "math/rand" && imported != "math/rand/v2" {
			continue
		}
		name := "rand"
		if alias := f.ast.Imports[i].Name; alias != nil {
			name = alias.Name
		}
		importNames = append(importNames, name)
	}
	var draws []*ast.SelectorExpr
	ast.Inspect(f.ast, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		x, ok := sel.X.(*ast.Ident)
		if ok && slices.Contains(importNames, x.Name) && !isTypeOrConstructor(sel.Sel.Name) {
			draws = append(draws, sel)
		}
		return true
	})
	return draws
}

// isTestCode reports whether a file has tests or code that supports them.
func isTestCode(f *file) bool {
	group := groupOf(f.path)
	return f.test || slices.Contains(f.imports, "testing") || group == "testkit" || group == "e2e"
}

// isTypeOrConstructor reports whether a name of math/rand leaves the global generator alone.
func isTypeOrConstructor(name string) bool {
	types := []string{"ChaCha8", "PCG", "Rand", "Source", "Source64", "Zipf"}
	return strings.HasPrefix(name, "New") || slices.Contains(types, name)
}

func TestRuleForSeedsFindsGlobalDraws(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		path, imported, code string
		want                 int
	}{
		{"p/p_test.go", `"math/rand/v2"`, "rand.Perm(rand.IntN(3))", 2},
		{"p/p_test.go", `"math/rand"`, "draw := rand.Int63", 1},
		{"p/p_test.go", `mathrand "math/rand/v2"`, "mathrand.N(3); rand.Text()", 1},
		{"p/p_test.go", `"math/rand/v2"`, "rand.New(rand.NewPCG(rand.Uint64(), 0))", 1},
		{"p/p_test.go", `"math/rand/v2"`, "var r *rand.Rand; r.IntN(3)", 0},
		{"p/p_test.go", `"crypto/rand"`, "rand.Text()", 0},
		{"p/p.go", `"math/rand/v2"`, "rand.IntN(3)", 0},
		{"p/p.go", `("math/rand/v2"; "testing")`, "rand.IntN(3)", 1},
		{"internal/testkit/p/p.go", `"math/rand/v2"`, "rand.IntN(3)", 1},
		{"internal/e2e/p/p.go", `"math/rand/v2"`, "rand.IntN(3)", 1},
	} {
		tr := newTree("")
		src := fmt.Sprintf("package p\nimport %s\nfunc f() { %s }", c.imported, c.code)
		if err := tr.parse(c.path, []byte(src)); err != nil {
			t.Fatal(err)
		}
		if got := len(globalDraws(tr.sorted()[0].files[0])); got != c.want {
			t.Errorf("%d draws, want %d in %s:\n%s", got, c.want, c.path, src)
		}
	}
}
