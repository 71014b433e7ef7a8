package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// shipped are the patterns of the manual's files. They keep their paths, so relative links work.
var shipped = []string{
	"README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE",
	"docs/*.md", "docs/guides/*.md", "docs/images/*", "docs/benchmarks/*",
	"examples/*.conf", "examples/*.rules", "examples/*/main.go",
	"examples/compose/*/compose.yaml", "examples/compose/*/config/*.conf",
	"deploy/*.yaml", "deploy/*.cfg", "deploy/compose/compose.yaml", "deploy/compose/config/*.conf",
	"contrib/monitoring/*.*", "contrib/monitoring/provisioning/*.yml", "packaging/unio.*",
}

// repository is the URL of the source code, without the commit and the path.
const repository = "https://github.com/uniomq/unio/blob/"

// codeOrLink matches a fenced code block, or the target of a relative link and its anchor.
var codeOrLink = regexp.MustCompile("(?ms)^ *```.*?^ *```$" + `|\]\(([^)\s:#]+)(#[^)\s]*)?\)`)

// writeDocs copies the manual from source into folder. A link to a file that is not shipped, such
// as a test or an ADR, becomes a link to that file in the repository, at the given commit.
func writeDocs(source fs.FS, commit, folder string) error {
	var names []string
	for _, pattern := range shipped {
		found, err := fs.Glob(source, pattern)
		if err != nil || len(found) == 0 {
			return fmt.Errorf("no file of the manual matches %s", pattern)
		}
		names = append(names, found...)
	}
	for _, name := range names {
		data, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".md" {
			data = []byte(relink(string(data), path.Dir(name), commit, names))
		}
		file := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// relink rewrites the links of a page in dir that lead to none of the names, or their folders.
func relink(page, dir, commit string, names []string) string {
	return codeOrLink.ReplaceAllStringFunc(page, func(match string) string {
		m := codeOrLink.FindStringSubmatch(match)
		target := path.Join(dir, m[1])
		if m[1] == "" || slices.ContainsFunc(names, func(name string) bool {
			return strings.HasPrefix(name+"/", target+"/")
		}) {
			return match
		}
		return "](" + repository + commit + "/" + target + m[2] + ")"
	})
}
