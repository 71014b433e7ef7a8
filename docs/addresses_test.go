package docs

import (
	"io/fs"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// renamed has the sections that have another anchor on their new page.
var renamed = map[string]string{
	"bench.md#comparing-brokers": "bench-compare.md",
	"flows.md#connectors":        "flows-connectors.md",
	"flows.md#performance":       "costs.md#flows",
	"learned-rules.md#cost":      "costs.md#learned-rules",
	"quotas.md#cost":             "costs.md#rules-and-rate-limits",
	"tenants.md#cost":            "costs.md#tenants",
	"things.md#cost":             "costs.md#things",
}

func isPageOrHeading(address string) bool {
	page, anchor, _ := strings.Cut(address, "#")
	w := get("/" + page)
	isHeading := func(level string) bool {
		return strings.Contains(w.Body.String(), "<h"+level+` id="`+anchor+`">`)
	}
	return w.Code == http.StatusOK &&
		(anchor == "" || slices.ContainsFunc([]string{"1", "2", "3", "4"}, isHeading))
}

// checkAddress fails unless an address leads to a place on its page, or to the link that the
// browser follows to the same section on another page.
func checkAddress(t *testing.T, source, address string) {
	t.Helper()
	page, anchor, _ := strings.Cut(address, "#")
	w := get("/" + page)
	if !leadsSomewhere(w, anchor) {
		t.Errorf("%s: %s leads nowhere", source, address)
		return
	}
	_, link, moved := strings.Cut(w.Body.String(), `<a id="`+anchor+`"></a><a href="`)
	if !moved {
		return
	}
	link, _, _ = strings.Cut(link, `"`)
	target := path.Join(path.Dir(page), link)
	isSameSection := target == renamed[address] || strings.HasSuffix(target, "#"+anchor)
	if !isSameSection || !isPageOrHeading(target) {
		t.Errorf("%s: %s leads to %s, which is not that section", source, address, target)
	}
}

func TestReleasedAddressesLeadToTheirSections(t *testing.T) {
	t.Parallel()
	const file = "testdata/addresses.txt"
	for _, line := range readLines(t, file) {
		page, anchors, _ := strings.Cut(line, " ")
		checkAddress(t, file, page)
		for anchor := range strings.FieldsSeq(anchors) {
			checkAddress(t, file, page+"#"+anchor)
		}
	}
}

const addressPattern = `((?:guides/|benchmarks/)?[a-z][a-z.-]*\.md(?:#[a-z0-9_-]+)?)`

// The console has an address as a string of its own. Messages, comments and examples name a path.
var (
	addressInConsole = regexp.MustCompile(`['"]` + addressPattern + `['"]`)
	addressInText    = regexp.MustCompile(`\bdocs/` + addressPattern)
)

func TestAddressesInTheConsoleAndTheCodeLeadToTheirSections(t *testing.T) {
	t.Parallel()
	patterns := map[string]*regexp.Regexp{
		".ts": addressInConsole, ".tsx": addressInConsole, ".go": addressInText,
		".conf": addressInText, ".json": addressInText, ".yaml": addressInText,
		".yml": addressInText,
	}
	found := make(map[*regexp.Regexp]int)
	err := fs.WalkDir(os.DirFS(".."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		skipped := []string{".git", "bin", "dist", "node_modules"}
		if entry.IsDir() && slices.Contains(skipped, entry.Name()) {
			return fs.SkipDir
		}
		pattern := patterns[path.Ext(name)]
		if pattern == nil || !entry.Type().IsRegular() || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		for _, match := range pattern.FindAllSubmatch(testenv.ReadFile(t, "../"+name), -1) {
			checkAddress(t, name, string(match[1]))
			found[pattern]++
		}
		return nil
	})
	if err != nil || found[addressInConsole] < 20 || found[addressInText] < 20 {
		t.Errorf("found %d addresses in the console and %d in the code: %v",
			found[addressInConsole], found[addressInText], err)
	}
}
