package docs

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// earlyRelease matches the releases 0.1.0 to 0.5.0, but no part of an address such as 192.0.2.0.
var earlyRelease = regexp.MustCompile(`(?:^|[^\d.])(0\.[1-5]\.0)\.?(?:[^\d.]|$)`)

// The records in the folder adr may name any release. They are not part of the served manual.
func TestOnlyThePagesAboutUpgradesNameAReleaseBefore060(t *testing.T) {
	t.Parallel()
	pages, _ := fs.Glob(files, "*.md")
	nested, _ := fs.Glob(files, "*/*.md")
	for _, name := range slices.Concat(pages, nested, []string{"../README.md"}) {
		if name == "upgrade.md" || name == "formats.md" {
			continue
		}
		for i, line := range strings.Split(string(testenv.ReadFile(t, name)), "\n") {
			if match := earlyRelease.FindStringSubmatch(line); match != nil {
				t.Errorf("%s:%d names release %s: move that to upgrade.md", name, i+1, match[1])
			}
		}
	}
}
