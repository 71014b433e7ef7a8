package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestInstalledManualHasNoDeadLink(t *testing.T) {
	t.Parallel()
	source, folder := os.DirFS("../.."), t.TempDir()
	if err := writeDocs(source, "COMMIT", folder); err != nil {
		t.Fatal(err)
	}
	installed := os.DirFS(folder)
	code := regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	link := regexp.MustCompile(`\]\(([^)\s#]+)`)
	links := 0
	err := fs.WalkDir(installed, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(installed, page)
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
			tree, file := installed, path.Join(path.Dir(page), m[1])
			if online, ok := strings.CutPrefix(m[1], repository+"COMMIT/"); ok {
				tree, file = source, online
				if strings.HasPrefix(file, "docs/guides/") || strings.HasSuffix(file, ".png") {
					t.Errorf("%s: %s is not shipped", page, file)
				}
			} else if strings.Contains(m[1], ":") {
				continue
			}
			links++
			if _, err := fs.Stat(tree, file); err != nil {
				t.Errorf("%s: the link %s is dead", page, m[1])
			}
		}
		return err
	})
	if err != nil || links == 0 {
		t.Fatalf("%d links: %v", links, err)
	}
}

func TestOnlyLinksToFilesThatAreNotShippedChange(t *testing.T) {
	t.Parallel()
	const same = "[a](a.md#x) [b](#y) [c](../docs) [d](https://d.example)\n```\nf[0](x)\n```\n"
	got := relink(same+"[e](../doc#z)", "docs", "COMMIT", []string{"docs/a.md"})
	if want := same + "[e](" + repository + "COMMIT/doc#z)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
