package arch

import (
	"flag"
	"go/ast"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// updateAPI is not the flag -update of the golden files, so that no name is added in passing.
var updateAPI = flag.Bool("update-api", false, "write the exported names to api.txt")

const apiHeader = `# Every exported name of the public packages, with methods and fields.
# The list shows in a review what a change exports or removes. To update it:
# go test ./internal/arch -run TestExportedAPIIsListed -update-api
`

func TestExportedAPIIsListed(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	exported, listed := tr.exportedAPI(), map[string]bool{}
	for _, l := range tr.list(t, "api.txt") {
		listed[l.text] = true
	}
	if *updateAPI {
		lines := strings.Join(slices.Sorted(maps.Keys(exported)), "\n")
		testenv.WriteFile(t, "api.txt", apiHeader+lines+"\n")
		return
	}
	const update = "To update the list, run\n" +
		"\tgo test ./internal/arch -run TestExportedAPIIsListed -update-api"
	if removed := namesMissingIn(exported, listed); len(removed) > 0 {
		t.Errorf("these names of internal/arch/api.txt are gone:\n%s\n"+
			"A name that the manual shows needs its step in docs/upgrade.md and CHANGELOG.md. %s",
			strings.Join(removed, "\n"), update)
	}
	if added := namesMissingIn(listed, exported); len(added) > 0 {
		t.Errorf("these names are exported, but not in internal/arch/api.txt:\n%s\n"+
			"Export only what an embedder would want, and keep the rest unexported or in an "+
			"internal package. %s", strings.Join(added, "\n"), update)
	}
}

// namesMissingIn returns those of names that a set lacks, sorted.
func namesMissingIn(set, names map[string]bool) []string {
	all := slices.Sorted(maps.Keys(names))
	return slices.DeleteFunc(all, func(name string) bool { return set[name] })
}

// exportedAPI returns the names that other modules can use, such as "store/disk.Options.Sync".
func (tr *tree) exportedAPI() map[string]bool {
	api := apiCollector{tree: tr, names: map[string]bool{}}
	for _, p := range tr.sorted() {
		if !isPublic(p.dir) {
			continue
		}
		prefix := p.dir + "."
		if p.dir == "." {
			prefix = path.Base(modulePath) + "."
		}
		for _, f := range p.files {
			if f.test || f.ast.Name.Name == "main" {
				continue
			}
			for _, name := range topLevelNames(f) {
				if name.IsExported() {
					api.names[prefix+name.Name] = true
					api.addNamedType(prefix+name.Name, p, name.Name)
				}
			}
		}
	}
	return api.names
}

// topLevelNames returns the functions, types, constants and variables that a file declares.
func topLevelNames(f *file) (names []*ast.Ident) {
	for _, d := range f.ast.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				names = append(names, d.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					names = append(names, spec.Name)
				case *ast.ValueSpec:
					names = append(names, spec.Names...)
				}
			}
		}
	}
	return names
}

// apiCollector collects the exported methods and fields of types. Its methods list them below
// owner, the public name by which users reach the type.
type apiCollector struct {
	tree  *tree
	names map[string]bool
}

// addNamedType adds the members of a package's type. It does nothing if name is not a type.
func (a apiCollector) addNamedType(owner string, p *pkg, name string) {
	f, spec := p.typeSpec(name)
	if spec == nil {
		return
	}
	for _, method := range p.methods(name) {
		if method.IsExported() {
			a.names[owner+"."+method.Name] = true
		}
	}
	a.addType(owner, f, spec.Type)
}

// addType adds the members of a type expression in f. If the expression names a type of this
// module, they are added too, because aliases and embedding make them reachable through owner.
func (a apiCollector) addType(owner string, f *file, expr ast.Expr) {
	switch expr := baseType(expr).(type) {
	case *ast.StructType:
		a.addFields(owner, f, expr.Fields)
	case *ast.InterfaceType:
		a.addFields(owner, f, expr.Methods)
	case *ast.Ident:
		a.addNamedType(owner, a.tree.packages[path.Dir(f.path)], expr.Name)
	case *ast.SelectorExpr:
		if p := a.tree.importedPackage(f, expr.X.(*ast.Ident).Name); p != nil {
			a.addNamedType(owner, p, expr.Sel.Name)
		}
	}
}

// addFields adds the fields of a struct, or the methods of an interface.
func (a apiCollector) addFields(owner string, f *file, fields *ast.FieldList) {
	for _, field := range fields.List {
		if len(field.Names) == 0 {
			if name := typeName(field.Type); ast.IsExported(name) {
				a.names[owner+"."+name] = true
			}
			a.addType(owner, f, field.Type)
		}
		for _, name := range field.Names {
			if !name.IsExported() {
				continue
			}
			a.names[owner+"."+name.Name] = true
			if anonymous, ok := field.Type.(*ast.StructType); ok {
				a.addFields(owner+"."+name.Name, f, anonymous.Fields)
			}
		}
	}
}

// importedPackage returns the package of this module that f imports under a name, or nil.
func (tr *tree) importedPackage(f *file, name string) *pkg {
	for i, imported := range f.imports {
		localName := path.Base(imported)
		if alias := f.ast.Imports[i].Name; alias != nil {
			localName = alias.Name
		}
		if dir, ours := withinModule(imported); ours && localName == name {
			return tr.packages[dir]
		}
	}
	return nil
}

// typeSpec returns the declaration of a type outside the package's tests and its file, or nils.
func (p *pkg) typeSpec(name string) (*file, *ast.TypeSpec) {
	for _, f := range p.files {
		for _, d := range f.ast.Decls {
			group, ok := d.(*ast.GenDecl)
			if !ok || f.test {
				continue
			}
			for _, spec := range group.Specs {
				if spec, ok := spec.(*ast.TypeSpec); ok && spec.Name.Name == name {
					return f, spec
				}
			}
		}
	}
	return nil, nil
}

// methods returns the names of the methods that are declared for a type outside the tests.
func (p *pkg) methods(receiver string) (names []*ast.Ident) {
	for _, f := range p.files {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && !f.test && fn.Recv != nil && typeName(fn.Recv.List[0].Type) == receiver {
				names = append(names, fn.Name)
			}
		}
	}
	return names
}

// baseType returns a type expression without its pointer and its type arguments.
func baseType(expr ast.Expr) ast.Expr {
	switch expr := expr.(type) {
	case *ast.StarExpr:
		return baseType(expr.X)
	case *ast.IndexExpr:
		return expr.X
	case *ast.IndexListExpr:
		return expr.X
	}
	return expr
}

// typeName returns the unqualified name of a type, or "" if it has none.
func typeName(expr ast.Expr) string {
	switch expr := baseType(expr).(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.SelectorExpr:
		return expr.Sel.Name
	}
	return ""
}

func TestExportedAPIHasWhatOtherModulesCanName(t *testing.T) {
	t.Parallel()
	tr := newTree("")
	for file, src := range map[string]string{
		"p/p.go": `package p
			import other "github.com/uniomq/unio/internal/q"
			const A, b = 1, 2
			func F() {}
			type Alias = other.Q
			type I interface { M(); m() }
			type T[K any] struct { X, y int; Nested struct{ Z int }; *inner; I }
			func (*T[K]) Method() {}
			func (T[K]) method() {}
			type inner struct{ Promoted int }
			func (inner) Inherited() {}`,
		"p/p_test.go":     "package p; func InTest() {}; func (inner) InTest() {}",
		"internal/q/q.go": "package q; type Q struct{ Field int }; func Hidden() {}",
		"program/main.go": "package main; func Hidden() {}",
		"root.go":         "package unio; var V int",
	} {
		if err := tr.parse(file, []byte(src)); err != nil {
			t.Fatal(err)
		}
	}
	want := strings.Fields(`p.A p.Alias p.Alias.Field p.F p.I p.I.M p.T p.T.I p.T.Inherited p.T.M
		p.T.Method p.T.Nested p.T.Nested.Z p.T.Promoted p.T.X unio.V`)
	if got := slices.Sorted(maps.Keys(tr.exportedAPI())); !slices.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}
