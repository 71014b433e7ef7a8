// Command typecheck checks the types of the module in the current folder, with its tests, for the
// platforms in its arguments, such as linux/386. It compiles nothing, and ignores the bodies of the
// functions of other modules. So it takes seconds where go vet takes minutes.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	for _, platform := range os.Args[1:] {
		fmt.Println("types for", platform)
		if err := check(platform); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

func check(platform string) error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	system, processor, _ := strings.Cut(platform, "/")
	all, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax |
			packages.NeedTypes | packages.NeedTypesSizes,
		Env:   append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0"),
		Tests: true, BuildFlags: []string{"-tags=e2e"},
		ParseFile: func(set *token.FileSet, name string, text []byte) (*ast.File, error) {
			f, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
			if err != nil || strings.HasPrefix(name, here+string(os.PathSeparator)) {
				return f, err
			}
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok {
					fn.Body = nil
				}
			}
			return f, nil
		},
	}, "./...")
	for _, p := range all {
		if !strings.HasSuffix(p.ID, ".test") { // go test makes that one
			for _, wrong := range p.Errors {
				err = errors.Join(err, wrong)
			}
		}
	}
	return err
}
