package arch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// groupOf returns the entry of layers.txt for a package, or "" if imports.txt has its line.
func groupOf(dir string) string {
	if dir == "." {
		return dir
	}
	rest, internal := strings.CutPrefix(dir, "internal/")
	if !internal {
		return ""
	}
	group, _, _ := strings.Cut(rest, "/")
	return group
}

// Tests are exempt, because many of them start a whole server.
func TestGroupsImportOnlyLowerLayers(t *testing.T) {
	t.Parallel()
	tr, depth := loadTree(t), make(map[string]int)
	for i, l := range tr.list(t, "layers.txt") {
		for group := range strings.FieldsSeq(l.text) {
			depth[group] = i + 1
			if _, err := os.Stat(filepath.Join(tr.root, "internal", group)); err != nil {
				t.Errorf("%s: %v", l.where, err)
			}
		}
	}
	for _, p := range tr.sorted() {
		from := groupOf(p.dir)
		if from == "" {
			continue
		}
		if depth[from] == 0 {
			t.Errorf("internal/arch/layers.txt does not have %s", from)
		}
		for _, f := range p.files {
			for _, imported := range f.imports {
				rel, ours := withinModule(imported)
				to := groupOf(rel)
				if ours && !f.test && to != "" && to != from && depth[to] <= depth[from] {
					t.Errorf("%s imports %s, which is not below %s in internal/arch/layers.txt",
						f.path, rel, from)
				}
			}
		}
	}
}
