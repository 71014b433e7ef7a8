//go:build e2e

package compat

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// describeAPI lists the exported Go names of v that the manual of base shows. The examples of that
// manual check their types. The tests of internal/arch keep api.txt equal to the source.
func describeAPI(t *testing.T, v, base *version, _ facts) facts {
	exported := entries(read(t, v.tree, "internal", "arch", "api.txt"))
	if v == base {
		exported = shownNames(base.manual(t), exported)
	}
	f := facts{}
	for _, name := range exported {
		f.has(name)
	}
	return f
}

// manual returns the pages that tell users how to use a version. The upgrade guide is not among
// them, because it names what they should give up.
func (v *version) manual(t *testing.T) (pages []string) {
	t.Helper()
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/guides/*.md"} {
		files, err := fs.Glob(os.DirFS(v.tree), pattern)
		must(t, err)
		for _, file := range files {
			if file != upgradeGuide {
				pages = append(pages, read(t, v.tree, file))
			}
		}
	}
	return pages
}

var (
	// qualifiedName matches names such as broker.New, Server.Run and broker.Options.Store.
	qualifiedName = regexp.MustCompile(`\w+(?:\.[A-Z]\w*)+`)
	// memberName captures a name that begins a code span, follows a dot, or is a key in a literal.
	memberName = regexp.MustCompile("[`.]([A-Z]\\w*)|([A-Z]\\w*): ")
)

// shownNames returns those of the exported names that some pages show. A page shows a name after
// its package or its type. A page with Go code also shows the fields and methods of such types by
// their names alone.
func shownNames(pages, exported []string) []string {
	pairs, members := map[string]bool{}, map[string]bool{}
	for _, page := range pages {
		for _, name := range qualifiedName.FindAllString(page, -1) {
			parts := strings.Split(name, ".")
			for i := range len(parts) - 1 {
				pairs[parts[i]+"."+parts[i+1]] = true
			}
		}
		if strings.Contains(page, "```go\n") {
			for _, m := range memberName.FindAllStringSubmatch(page, -1) {
				members[m[1]+m[2]] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(exported), func(name string) bool {
		parts := strings.Split(path.Base(name), ".")
		isTopShown := pairs[parts[0]+"."+parts[1]]
		if len(parts) == 2 {
			return !isTopShown
		}
		isMemberShown := pairs[parts[1]+"."+parts[2]] || isTopShown && members[parts[2]]
		return !isMemberShown
	})
}

func TestOnlyWhatTheManualShowsIsPromised(t *testing.T) {
	t.Parallel()
	pages := []string{
		"Call `Server.Run`. The button `Pause` is in the console.",
		"`Serve` blocks.\n```go\ndisk.Open(dir)\nvar b *broker.Broker\nb.Stats()\n" +
			"broker.Options{Store: s}\n```\n",
	}
	shown := []string{
		"broker.Broker", "broker.Broker.Serve", "broker.Broker.Stats", "broker.Options",
		"broker.Options.Store", "store/disk.Open", "unio.Server.Run",
	}
	hidden := []string{
		"broker.Broker.Pause", "broker.Open", "broker.Options.Clock", "broker.Pacer",
		"broker.Pacer.Stats", "unio.Server.Reload",
	}
	equal(t, "names", shownNames(pages, slices.Concat(hidden, shown)), shown)
}
