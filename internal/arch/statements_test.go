package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The advice that TestOneStatementDoesOneThing gives for each kind of finding.
const (
	adviceSideEffect = "a header may only declare what it tests: move the statement before it"
	adviceCmpOr      = "cmp.Or evaluates all its arguments, and hides all errors but the first: " +
		"return early, or use errors.Join"
)

// TestOneStatementDoesOneThing keeps side effects out of the headers of if and switch statements,
// and cmp.Or away from errors. It checks all packages that statements.txt does not list.
func TestOneStatementDoesOneThing(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	exempt := make(map[string]bool)
	for _, l := range tr.list(t, "statements.txt") {
		exempt[l.text] = true
		if tr.packages[l.text] == nil {
			t.Errorf("%s: stale line: there is no package %s", l.where, l.text)
		}
	}
	for _, problem := range tr.statementProblems(exempt) {
		t.Error(problem)
	}
}

// statementProblems returns a line with the place and the advice for each finding.
func (tr *tree) statementProblems(exempt map[string]bool) []string {
	var problems []string
	report := func(n ast.Node, advice string) {
		at := tr.fset.Position(n.Pos())
		problems = append(problems, fmt.Sprintf("%s:%d: %s", at.Filename, at.Line, advice))
	}
	for _, p := range tr.sorted() {
		if exempt[p.dir] {
			continue
		}
		names := errorNamesOf(p)
		for _, f := range p.files {
			ast.PreorderStack(f.ast, nil, func(n ast.Node, parents []ast.Node) bool {
				if hasSideEffectInHeader(n) {
					report(n, adviceSideEffect)
				}
				if names.isCmpOrOfErrors(n, parents) {
					report(n, adviceCmpOr)
				}
				return true
			})
		}
	}
	return problems
}

// hasSideEffectInHeader reports whether n is an if or switch statement whose header does more than
// declare variables, or declares none that its conditions use.
func hasSideEffectInHeader(n ast.Node) bool {
	var init ast.Stmt
	var conditions []ast.Node
	switch n := n.(type) {
	case *ast.IfStmt:
		init = n.Init
		conditions = append(conditions, n.Cond)
	case *ast.TypeSwitchStmt:
		init = n.Init
		conditions = append(conditions, n.Assign)
	case *ast.SwitchStmt:
		init = n.Init
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, clause := range n.Body.List {
			for _, condition := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, condition)
			}
		}
	}
	if init == nil {
		return false
	}
	declaration, ok := init.(*ast.AssignStmt)
	if !ok || declaration.Tok != token.DEFINE {
		return true
	}
	for _, variable := range declaration.Lhs {
		name := variable.(*ast.Ident).Name
		if slices.ContainsFunc(conditions, func(c ast.Node) bool { return mentions(c, name) }) {
			return false
		}
	}
	return true
}

// mentions reports whether n contains an identifier with the name.
func mentions(n ast.Node, name string) bool {
	for inner := range ast.Preorder(n) {
		if isIdentifier(inner, name) {
			return true
		}
	}
	return false
}

func isIdentifier(n ast.Node, name string) bool {
	id, ok := n.(*ast.Ident)
	return ok && id.Name == name
}

// conventionalErrorName matches names such as err, lastErr, errClosed, ErrClosed, Err and Errorf.
var conventionalErrorName = regexp.MustCompile(`^[eE]rr([A-Z0-9].*|orf)?$|[a-z]Err$`)

// errorNames recognizes errors without a type checker, which would have to compile the module. It
// maps the names of a package's functions, fields, parameters and variables to whether each of
// their declarations has the type error, or that type as its only result.
type errorNames map[string]bool

func errorNamesOf(p *pkg) errorNames {
	names := make(errorNames)
	declare := func(declaredType ast.Expr, identifiers ...*ast.Ident) {
		if fn, ok := declaredType.(*ast.FuncType); ok && fn.Results.NumFields() == 1 {
			declaredType = fn.Results.List[0].Type
		}
		for _, id := range identifiers {
			onlyErrors, seen := names[id.Name]
			names[id.Name] = isIdentifier(declaredType, "error") && (onlyErrors || !seen)
		}
	}
	for _, f := range p.files {
		for n := range ast.Preorder(f.ast) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				declare(n.Type, n.Name)
			case *ast.Field:
				declare(n.Type, n.Names...)
			case *ast.ValueSpec:
				declare(n.Type, n.Names...)
			}
		}
	}
	return names
}

// isError reports whether an expression is an error, as far as its names show that.
func (names errorNames) isError(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return names[e.Name] || conventionalErrorName.MatchString(e.Name)
	case *ast.SelectorExpr:
		return isIdentifier(e.X, "errors") && (e.Sel.Name == "New" || e.Sel.Name == "Join") ||
			names.isError(e.Sel)
	case *ast.CallExpr:
		return names.isError(e.Fun)
	}
	return false
}

// isCmpOrOfErrors reports whether n is a call of cmp.Or that has an error as an argument, or whose
// result is assigned or returned as an error. parents are the nodes around n, the outermost first.
func (names errorNames) isCmpOrOfErrors(n ast.Node, parents []ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	fn, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !isIdentifier(fn.X, "cmp") || fn.Sel.Name != "Or" {
		return false
	}
	if slices.ContainsFunc(call.Args, names.isError) {
		return true
	}
	switch parent := parents[len(parents)-1].(type) {
	case *ast.AssignStmt:
		i := slices.Index(parent.Rhs, ast.Expr(call))
		return i >= 0 && names.isError(parent.Lhs[i])
	case *ast.ReturnStmt:
		return parent.Results[len(parent.Results)-1] == call && returnsErrorLast(parents)
	}
	return false
}

// returnsErrorLast reports whether the last result of the innermost function is an error.
func returnsErrorLast(parents []ast.Node) bool {
	var results []*ast.Field
	for _, parent := range parents {
		var signature *ast.FuncType
		switch parent := parent.(type) {
		case *ast.FuncDecl:
			signature = parent.Type
		case *ast.FuncLit:
			signature = parent.Type
		}
		if signature != nil && signature.Results != nil {
			results = signature.Results.List
		}
	}
	return len(results) > 0 && isIdentifier(results[len(results)-1].Type, "error")
}

func TestStatementCheckFindsWhatItShould(t *testing.T) {
	t.Parallel()
	const declarations = "\nfunc save() error\nfunc title() string\nvar failed error\n"
	for body, want := range map[string]string{
		"if x := f(); x > 0 {}":                         "",
		"if v, ok := m[k]; ok { use(v) }":               "",
		"if !ready() {}":                                "",
		"switch x := f(); { case x > 0: }":              "",
		"switch x := f(); x.(type) {}":                  "",
		"for i := 0; i < n; i++ {}":                     "",
		"name = cmp.Or(name, title())":                  "",
		"name = cmp.Or(err.Error(), errorText)":         "",
		"use(func() string { return cmp.Or(a, b) })":    "",
		"return errors.Join(err, save())":               "",
		"if save(); done {}":                            adviceSideEffect,
		"if err = save(); err != nil {}":                adviceSideEffect,
		"if n++; n > 3 {}":                              adviceSideEffect,
		"if n += 2; n > 3 {}":                           adviceSideEffect,
		"if c <- 1; done {}":                            adviceSideEffect,
		"if x := f(); done { use(x) }":                  adviceSideEffect,
		"if done {} else if x.y = f(); x.y {}":          adviceSideEffect,
		"switch x = f(); { case x > 0: }":               adviceSideEffect,
		"use(cmp.Or(err, other))":                       adviceCmpOr,
		"use(cmp.Or(a, tx.lastErr))":                    adviceCmpOr,
		"use(cmp.Or(a, ctx.Err()))":                     adviceCmpOr,
		"use(cmp.Or(a, io.ErrClosedPipe))":              adviceCmpOr,
		`use(cmp.Or(a, errors.New("")))`:                adviceCmpOr,
		"use(cmp.Or(a, save()))":                        adviceCmpOr,
		"use(cmp.Or(a, failed))":                        adviceCmpOr,
		"if err := cmp.Or(a.B(), c.D()); err != nil {}": adviceCmpOr,
		"return cmp.Or(a.B(), c.D())":                   adviceCmpOr,
	} {
		tr := newTree("")
		source := "package p\nfunc g() error { " + body + " }" + declarations
		for _, path := range []string{"old/p.go", "old/new/p.go"} {
			if err := tr.parse(path, []byte(source)); err != nil {
				t.Fatal(err)
			}
		}
		if want != "" {
			want = "old/new/p.go:2: " + want
		}
		got := strings.Join(tr.statementProblems(map[string]bool{"old": true}), "\n")
		if got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
