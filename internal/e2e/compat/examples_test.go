//go:build e2e

package compat

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var goDirective = regexp.MustCompile(`(?m)^go \S+`)

// describeExamples copies the examples that the manual of base links to into a module that depends
// on v. Programs must compile, and Example functions must print what they announce. A package need
// not compile if the upgrade guide has the names that it misses.
func describeExamples(t *testing.T, v, base *version, _ facts) facts {
	const user = "example.com/user"
	dir, tree := t.TempDir(), os.DirFS(base.tree)
	// In a workspace, v stays a main module. As a replaced dependency it would have a version,
	// which -trimpath makes a part of the build cache's keys, so it would be compiled again.
	goLine := goDirective.FindString(read(t, v.tree, "go.mod"))
	workspace := filepath.Join(dir, "go.work")
	write(t, workspace, fmt.Sprintf("%s\nuse .\nuse %q\n", goLine, v.tree))
	write(t, filepath.Join(dir, "go.mod"), fmt.Sprintf("module %s\n%s\n", user, goLine))
	f, manual := facts{}, strings.Join(base.manual(t), "\n")
	must(t, fs.WalkDir(tree, ".", func(file string, _ fs.DirEntry, err error) error {
		if isExample(file) && strings.Contains(manual, "../"+file+")") {
			write(t, filepath.Join(dir, "unio", file), read(t, base.tree, file))
			f.set(path.Join("unio", path.Dir(file)), mayShrink, nil)
		}
		return err
	}))
	if v == base {
		return f // its own tests have shown that none fails
	}

	clear(f) // a package without a result is gone
	cmd := v.goCommand("test", "-json", "-vet=off", "-run=^Example", "./...")
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "GOWORK="+workspace)
	out, err := output(cmd)
	type event struct{ Action, Package, Test, Output, ImportPath, FailedBuild string }
	var said strings.Builder
	builds := map[string]string{} // what the compiler has said, by import path
	for _, e := range decode[event](t, out) {
		said.WriteString(e.Output)
		if e.Action == "build-output" {
			builds[e.ImportPath] += e.Output
		}
		folder := strings.TrimPrefix(e.Package, user+"/")
		failures := f[folder].Members
		failed := e.Action == "fail" && !announcedTo(t, base).explains(builds[e.FailedBuild])
		if failed && (e.Test != "" || len(failures) == 0) {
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
	if strings.HasSuffix(file, "_test.go") {
		return strings.HasPrefix(path.Base(file), "example")
	}
	return strings.HasPrefix(file, "examples/") && strings.HasSuffix(file, ".go")
}
