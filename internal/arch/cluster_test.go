package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// membershipLine finds a line of a configuration that makes a node a member of a cluster. Options
// that only change how a member behaves, such as cluster_data, are a test's own business.
var membershipLine = regexp.MustCompile(
	`(?m)^\s*cluster_(name|listener|address|seed|secret_file|insecure)[ \t]`)

// mayNameMembership lists the tests whose subject is such a line, each with the reason.
var mayNameMembership = map[string]string{
	"internal/arch/cluster_test.go":                     "It tests this rule.",
	"internal/cli/stock_test.go":                        "It tries each option of the stock file by itself.",
	"internal/cli/operator/integration/cluster_test.go": "It checks the lines that the command prints.",
}

func TestOnlyTheTestkitConfiguresClusters(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	needed := map[string]bool{}
	for _, p := range tr.sorted() {
		for _, f := range p.files {
			lines := tr.membershipLines(f)
			if _, ok := mayNameMembership[f.path]; ok {
				needed[f.path] = len(lines) > 0
				continue
			}
			for _, line := range lines {
				t.Errorf("%s:%d configures a cluster: use nodetest.Cluster or nodetest.Member",
					f.path, line)
			}
		}
	}
	for path := range mayNameMembership {
		if !needed[path] {
			t.Errorf("stale exception: %s configures no cluster", path)
		}
	}
}

// membershipLines returns the numbers of the lines at which a test, or a program that tests or
// measures, configures a cluster by itself. The tests of the parser are exempt.
func (tr *tree) membershipLines(f *file) (lines []int) {
	below := func(dir string) bool { return strings.HasPrefix(f.path, dir+"/") }
	tests := f.test || below("bench") || below("internal/e2e")
	if !tests || slices.ContainsFunc([]string{"config", "internal/testkit"}, below) {
		return nil
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if isMembershipText(n) || setsClusterPort(n) {
			lines = append(lines, tr.fset.Position(n.Pos()).Line)
		}
		return true
	})
	return lines
}

func isMembershipText(n ast.Node) bool {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return false
	}
	text, err := strconv.Unquote(literal.Value)
	return err == nil && membershipLine.MatchString(text)
}

// setsClusterPort reports whether n assigns to the field Cluster.Port, as of a config.Config.
func setsClusterPort(n ast.Node) bool {
	assignment, ok := n.(*ast.AssignStmt)
	return ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		port, ok := target.(*ast.SelectorExpr)
		if !ok || port.Sel.Name != "Port" {
			return false
		}
		cluster, ok := port.X.(*ast.SelectorExpr)
		return ok && cluster.Sel.Name == "Cluster"
	})
}

func TestTheRuleForClustersFindsWhatItForbids(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		path, code string
		found      bool
	}{
		{"p/p_test.go", `use("cluster_name c")`, true},
		{"p/p_test.go", `use("persistence true\ncluster_seed " + first)`, true},
		{"p/p_test.go", "use(`things true\n\t\tcluster_listener 1`)", true},
		{"p/p_test.go", `cfg.Cluster.Address, cfg.Cluster.Port = host, port`, true},
		{"bench/p/p.go", `use("cluster_secret_file " + path)`, true},
		{"internal/e2e/p/p.go", `use("cluster_address " + gate)`, true},
		{"p/p_test.go", `use("cluster_data false")`, false},
		{"p/p_test.go", `expect(err, "cluster_secret_file")`, false},
		{"p/p.go", `use("cluster_name c")`, false},
		{"config/p_test.go", `use("cluster_name c")`, false},
		{"internal/testkit/p/p_test.go", `use("cluster_name c")`, false},
	} {
		tr := newTree("")
		src := fmt.Sprintf("package p\nfunc f() { %s }", c.code)
		if err := tr.parse(c.path, []byte(src)); err != nil {
			t.Fatal(err)
		}
		lines := tr.membershipLines(tr.sorted()[0].files[0])
		if found := len(lines) > 0; found != c.found {
			t.Errorf("%s: found is %v for %s", c.path, found, c.code)
		}
	}
}
