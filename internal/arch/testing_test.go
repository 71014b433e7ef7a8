package arch

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// needsE2E finds a build constraint that keeps a file out of the quick tier.
var needsE2E = regexp.MustCompile(`(?m)^//go:build (.* && )?e2e( && .*)?$`)

// testFindings returns what makes a test slow or lets it lie, in a file of tests or of their tools.
func (tr *tree) testFindings(f *file) []finding {
	if !f.test && !slices.Contains(f.imports, "testing") {
		return nil
	}
	virtual := slices.Contains(f.imports, "testing/synctest") // there a sleep advances the time
	quick := !needsE2E.Match(f.src)
	var all []finding
	ast.Inspect(f.ast, func(n ast.Node) bool {
		found := func(rule, detail string) {
			line := tr.fset.Position(n.Pos()).Line
			all = append(all, finding{rule, f.path, fmt.Sprintf("line %d: %s", line, detail)})
		}
		switch {
		case !virtual && isCallOf(f, n, "time", "Sleep"):
			found("sleep", "a test waits for an event or with testenv.Eventually, never for time")
		case isCallOf(f, n, "runtime", "Gosched"):
			found("spin", "a test waits with testenv.Eventually, which pauses and has a deadline")
		case quick && skips(n):
			found("skip", "go test ./... skips nothing: give the file the build tag e2e")
		case quick && builds(n):
			found("build", "the test cache does not see what a test builds: "+
				"let the test binary run itself as the command")
		}
		return true
	})
	return all
}

// skips reports whether n skips a test. It knows a testing.TB by its usual names.
func skips(n ast.Node) bool {
	sel, ok := n.(*ast.SelectorExpr)
	if !ok || !slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, sel.Sel.Name) {
		return false
	}
	name, _ := sel.X.(*ast.Ident)
	if field, ok := sel.X.(*ast.SelectorExpr); ok {
		name = field.Sel
	}
	return name != nil && slices.Contains([]string{"t", "T", "b", "f", "tb"}, name.Name)
}

// builds reports whether n is a call that starts the go command.
func builds(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !strings.HasPrefix(sel.Sel.Name, "Command") {
		return false
	}
	return slices.ContainsFunc(call.Args[:min(2, len(call.Args))], func(arg ast.Expr) bool {
		text, ok := arg.(*ast.BasicLit)
		return ok && text.Value == `"go"`
	})
}

func TestRulesForTestsFindWhatTheyForbid(t *testing.T) {
	t.Parallel()
	const e2e = "//go:build e2e && unix\n\n"
	for _, c := range []struct{ constraint, imported, code, want string }{
		{"", "time", "time.Sleep(1)", "sleep"},
		{"", "runtime", "runtime.Gosched()", "spin"},
		{e2e, "runtime", "runtime.Gosched()", "spin"},
		{"", "os", "t.Skip()", "skip"},
		{"//go:build !e2e\n\n", "os", `s.t.Skipf("")`, "skip"},
		{e2e, "os", "t.Skip()", ""},
		{"", "os", "session.Skip(1)", ""},
		{"", "os/exec", `exec.CommandContext(ctx, "go", args...)`, "build"},
		{e2e, "os/exec", `exec.Command("go", "build")`, ""},
	} {
		tr := newTree("")
		src := fmt.Sprintf("%spackage p\nimport %q\nfunc f() { %s }", c.constraint, c.imported,
			c.code)
		if err := tr.parse("p/p_test.go", []byte(src)); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range tr.testFindings(tr.packages["p"].files[0]) {
			got += f.rule
		}
		if got != c.want {
			t.Errorf("rule %q, want %q for:\n%s", got, c.want, src)
		}
	}
}

// Go makes no module zip with such paths, so nobody could install the command.
func TestNoPathsDifferOnlyInCase(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	paths := slices.Clone(tr.texts)
	for _, p := range tr.sorted() {
		for _, f := range p.files {
			paths = append(paths, f.path)
		}
	}
	seen := map[string]string{}
	for _, p := range paths {
		for ; p != "."; p = path.Dir(p) {
			folded := strings.ToLower(p)
			if other, ok := seen[folded]; ok && other != p {
				t.Errorf("%s and %s differ only in case", other, p)
			}
			seen[folded] = p
		}
	}
}
