package arch

import (
	"slices"
	"strings"
	"testing"
)

// maxRecompiled is how many other packages the tests of one folder may make Go compile again.
const maxRecompiled = 2

// If a folder has tests inside its package and tests outside of it, Go compiles each package
// between the outside tests and the tested package again. That can be most of Unio.
func TestNoFolderOfTestsCompilesTheServerAgain(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	for _, p := range tr.sorted() {
		hasInsideTests := false
		var outsideImports []string
		for _, f := range p.files {
			if strings.HasSuffix(f.ast.Name.Name, "_test") {
				outsideImports = append(outsideImports, f.imports...)
			} else if f.test {
				hasInsideTests = true
			}
		}
		if !hasInsideTests {
			continue
		}
		var recompiled []string
		for dir := range tr.dependencies(outsideImports) {
			if dir != p.dir && tr.dependencies(tr.codeImports(dir))[p.dir] {
				recompiled = append(recompiled, dir)
			}
		}
		if len(recompiled) > maxRecompiled {
			slices.Sort(recompiled)
			t.Errorf("the tests of %s make Go compile these packages again: %v. "+
				"Move the tests that import them to %[1]s/integration.", p.dir, recompiled)
		}
	}
}

// codeImports returns the imports of a folder, without those of its tests.
func (tr *tree) codeImports(dir string) (imports []string) {
	for _, f := range tr.packages[dir].files {
		if !f.test {
			imports = append(imports, f.imports...)
		}
	}
	return imports
}

// dependencies returns the folders of this module that the imports need, directly or not.
func (tr *tree) dependencies(imports []string) map[string]bool {
	found := make(map[string]bool)
	for pending := slices.Clone(imports); len(pending) > 0; pending = pending[1:] {
		dir, ours := strings.CutPrefix(pending[0], modulePath+"/")
		if pending[0] == modulePath {
			dir, ours = ".", true
		}
		if ours && !found[dir] {
			found[dir] = true
			pending = append(pending, tr.codeImports(dir)...)
		}
	}
	return found
}
