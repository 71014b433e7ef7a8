//go:build e2e

package compat

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// describeExamples copies the examples of base into a module that depends on v. Programs must
// compile, and Example functions must print what they announce.
func describeExamples(t *testing.T, v, base *version, _ facts) facts {
	const user = "example.com/user"
	dir, tree := t.TempDir(), os.DirFS(base.tree)
	write(t, filepath.Join(dir, "go.sum"), read(t, v.tree, "go.sum"))
	write(t, filepath.Join(dir, "go.mod"), fmt.Sprintf(
		"%s\nrequire %s v0.0.0\nreplace %[2]s => %q\n",
		strings.Replace(read(t, v.tree, "go.mod"), module, user, 1), module, v.tree))
	f := facts{}
	must(t, fs.WalkDir(tree, ".", func(file string, _ fs.DirEntry, err error) error {
		if isExample(file) {
			write(t, filepath.Join(dir, "unio", file), read(t, base.tree, file))
			f.set(path.Join("unio", path.Dir(file)), mayShrink, nil)
		}
		return err
	}))
	if v == base {
		return f // its own tests have shown that none fails
	}

	clear(f) // a package without a result is gone
	out, err := output(command(dir, "go", "test", "-json", "-vet=off", "-run=^Example", "./..."))
	var said strings.Builder
	for _, e := range decode[struct{ Action, Package, Test, Output string }](t, out) {
		said.WriteString(e.Output)
		folder := strings.TrimPrefix(e.Package, user+"/")
		failures := f[folder].Members
		if e.Action == "fail" && (e.Test != "" || len(failures) == 0) {
			failures = append(failures, "a failure of "+cmp.Or(e.Test, "the package"))
		}
		// A program has no tests, so it is skipped if it compiles.
		if e.Action == "fail" || e.Action == "pass" || e.Action == "skip" {
			f.set(folder, mayShrink, failures)
		}
	}
	if err != nil && len(f) == 0 {
		t.Fatal(err)
	}
	if err != nil {
		t.Log(said.String())
	}
	return f
}

func isExample(file string) bool {
	// The example of mqttscript needs a helper from another test file.
	if strings.Contains("/"+file, "/internal/") || file == "mqttscript/example_test.go" {
		return false
	}
	if strings.HasSuffix(file, "_test.go") {
		return strings.HasPrefix(path.Base(file), "example")
	}
	return strings.HasPrefix(file, "examples/") && strings.HasSuffix(file, ".go")
}
