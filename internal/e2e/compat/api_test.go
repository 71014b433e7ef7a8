//go:build e2e

package compat

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// api describes the exported Go API of one version.
//
// A type can move to another package and leave an alias behind. So types are not named by where
// they are declared, but by the first name that the compared release exports for them. A type
// without such a name is described wherever users meet it.
type api struct {
	facts facts
	known facts // of the compared release; nil while that one is described
	names map[*types.TypeName]string

	subject string            // what is being described
	inside  []*types.TypeName // the types without a name that lead there
}

func describeAPI(t *testing.T, v, _ *version, known facts) facts {
	a := api{facts: facts{}, known: known, names: map[*types.TypeName]string{}}
	objects := map[string]types.Object{}
	for _, p := range publicPackages(t, v) {
		prefix := cmp.Or(strings.TrimPrefix(strings.TrimPrefix(p.Path(), module), "/"), p.Name())
		for _, name := range p.Scope().Names() {
			if _, old := known[prefix+"."+name]; old || known == nil && token.IsExported(name) {
				objects[prefix+"."+name] = p.Scope().Lookup(name)
			}
		}
	}
	names := slices.Sorted(maps.Keys(objects))
	for _, name := range names {
		if o, ok := objects[name].(*types.TypeName); ok {
			if n, ok := types.Unalias(o.Type()).(*types.Named); ok && ours(n) {
				a.names[n.Obj()] = cmp.Or(a.names[n.Obj()], name)
			}
		}
	}
	for _, name := range names {
		a.object(name, objects[name])
	}
	return a.facts
}

// publicPackages returns the packages that other modules can import.
func publicPackages(t *testing.T, v *version) (all []*types.Package) {
	t.Helper()
	paths := slices.DeleteFunc(entries(run(t, v.goCommand("list", "-f",
		`{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./..."))),
		func(path string) bool { return strings.Contains(path+"/", "/internal/") })
	compiled := map[string]string{}
	for _, p := range decode[struct{ ImportPath, Export string }](t, run(t, v.goCommand("list",
		append([]string{"-export", "-json=ImportPath,Export"}, paths...)...))) {
		compiled[p.ImportPath] = p.Export
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) }
	from := importer.ForCompiler(token.NewFileSet(), "gc", open)
	for _, path := range paths {
		p, err := from.Import(path)
		must(t, err)
		all = append(all, p)
	}
	return all
}

func ours(n *types.Named) bool {
	p := n.Obj().Pkg()
	return p != nil && strings.HasPrefix(p.Path()+"/", module+"/")
}

func (a api) object(name string, o types.Object) {
	a.subject = name
	switch o := o.(type) {
	case *types.Const:
		a.facts.is(name, fixed, fmt.Sprintf("%s(%s)", a.text(o.Type()), o.Val().ExactString()))
	case *types.Var:
		a.facts.is(name, fixed, "var "+a.text(o.Type()))
	case *types.Func:
		a.facts.is(name, fixed, a.text(o.Type()))
	case *types.TypeName:
		if n, ok := types.Unalias(o.Type()).(*types.Named); ok && a.names[n.Obj()] == name {
			a.definition(name, n)
		} else {
			a.facts.is(name, fixed, "type = "+a.text(o.Type()))
		}
	}
}

// definition describes a defined type with its fields and methods.
func (a api) definition(name string, n *types.Named) {
	a.subject = name
	var kind string
	switch u := n.Underlying().(type) {
	case *types.Struct:
		kind = "struct"
		a.fields(name, n, u, map[*types.Struct]bool{})
	case *types.Interface:
		kind = "interface"
		var methods []string
		for m := range u.Methods() {
			methods = append(methods, m.Name())
		}
		// Another method breaks the implementations of users, unless they can have none.
		if !slices.ContainsFunc(methods, func(m string) bool { return !token.IsExported(m) }) {
			a.facts.set(name+" as implemented by users", mayShrink, methods)
		}
	default:
		kind = a.text(u)
	}
	a.facts.is(name, fixed, "type"+a.parameters(n.TypeParams())+" "+kind)
	if types.Comparable(n) && !holdsLock(n) {
		a.facts.has(name + " comparability")
	}
	for _, receiver := range []types.Type{n, types.NewPointer(n)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if !m.Obj().Exported() {
				continue
			}
			a.member(name+"."+m.Obj().Name(), m.Type())
			if receiver == n {
				a.facts.has(name + "." + m.Obj().Name() + " on a value")
			}
		}
	}
}

// holdsLock reports whether a type is a struct with a lock. Its values are never compared.
func holdsLock(n *types.Named) bool {
	s, ok := n.Underlying().(*types.Struct)
	return ok && slices.ContainsFunc(slices.Collect(s.Fields()), func(f *types.Var) bool {
		return f.Type().String() == "sync.Mutex" || f.Type().String() == "sync.RWMutex"
	})
}

// member records the type of a field or method.
func (a api) member(name string, t types.Type) {
	if _, done := a.facts[name]; !done {
		a.subject = name
		a.facts.is(name, fixed, a.text(t))
	}
}

// fields describes those fields of s and of the structs embedded in it that a value of n shows.
func (a api) fields(name string, n *types.Named, s *types.Struct, seen map[*types.Struct]bool) {
	seen[s] = true
	for f := range s.Fields() {
		if shown, _, _ := types.LookupFieldOrMethod(n, true, nil, f.Name()); shown == f {
			a.member(name+"."+f.Name(), f.Type())
			if s == n.Underlying() {
				a.facts.has(name + "." + f.Name() + " in a literal")
			}
		}
		inner := f.Type().Underlying()
		if p, ok := inner.(*types.Pointer); ok {
			inner = p.Elem().Underlying()
		}
		if inner, ok := inner.(*types.Struct); ok && f.Embedded() && !seen[inner] {
			a.fields(name, n, inner, seen)
		}
	}
}

// text returns a type without aliases and without the names of parameters.
func (a api) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		var arguments []string
		for argument := range t.TypeArgs().Types() {
			arguments = append(arguments, a.text(argument))
		}
		return a.name(t.Origin()) + bracketed(arguments)
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.TypeParam:
		return fmt.Sprint("T", t.Index())
	case *types.Pointer:
		return "*" + a.text(t.Elem())
	case *types.Slice:
		return "[]" + a.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.text(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", a.text(t.Key()), a.text(t.Elem()))
	case *types.Chan:
		return [...]string{"chan ", "chan<- ", "<-chan "}[t.Dir()] + a.text(t.Elem())
	case *types.Signature:
		in, out := a.tuple(t.Params()), a.tuple(t.Results())
		if t.Variadic() {
			in[len(in)-1] = "..." + strings.TrimPrefix(in[len(in)-1], "[]")
		}
		results := strings.Join(out, ", ")
		if len(out) > 1 {
			results = "(" + results + ")"
		}
		return strings.TrimSpace(fmt.Sprintf("func%s(%s) %s",
			a.parameters(t.TypeParams()), strings.Join(in, ", "), results))
	default:
		return types.TypeString(t, (*types.Package).Name)
	}
}

// name returns the name of a defined type.
func (a api) name(n *types.Named) string {
	subject := a.subject + ".(unnamed)"
	_, met := a.known[subject]
	switch o := n.Obj(); {
	case o.Pkg() == nil:
		return o.Name()
	case !ours(n):
		return o.Pkg().Path() + "." + o.Name()
	case a.names[o] != "":
		return a.names[o]
	case a.known != nil && !met && !slices.Contains(a.inside, o): // the release had another type
		return o.Pkg().Name() + "." + o.Name()
	case !slices.Contains(a.inside, o):
		a.inside = append(slices.Clone(a.inside), o)
		a.definition(subject, n)
	}
	return "(unnamed)"
}

func (a api) tuple(t *types.Tuple) (texts []string) {
	for v := range t.Variables() {
		texts = append(texts, a.text(v.Type()))
	}
	return texts
}

func (a api) parameters(list *types.TypeParamList) string {
	var constraints []string
	for p := range list.TypeParams() {
		constraints = append(constraints, a.text(p.Constraint()))
	}
	return bracketed(constraints)
}

func bracketed(texts []string) string {
	if len(texts) == 0 {
		return ""
	}
	return "[" + strings.Join(texts, ", ") + "]"
}
