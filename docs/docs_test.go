package docs

import (
	"html"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

var served = Handler()

func get(path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	served.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

// readLines returns the lines of a file, without comments and empty lines.
func readLines(t *testing.T, file string) (lines []string) {
	t.Helper()
	for line := range strings.SplitSeq(string(testenv.ReadFile(t, file)), "\n") {
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		t.Fatalf("%s is empty", file)
	}
	return lines
}

// address matches a relative link or picture of a page's body.
var address = regexp.MustCompile(`(?:href|src)="([^":]+)"`)

func TestEachLinkLeadsToAPageAndAnAnchorOfTheManual(t *testing.T) {
	t.Parallel()
	pages, _ := fs.Glob(files, "*.md")
	nested, _ := fs.Glob(files, "*/*.md")
	checked := make(map[string]bool)
	for _, name := range append(pages, nested...) {
		_, body, _ := strings.Cut(get("/"+name).Body.String(), "<main>")
		for _, match := range address.FindAllStringSubmatch(body, -1) {
			target, err := (&url.URL{Path: "/" + name}).Parse(html.UnescapeString(match[1]))
			if err != nil {
				t.Fatal(err)
			}
			if !checked[target.String()] && !leadsSomewhere(get(target.Path), target.Fragment) {
				t.Errorf("%s: the link %s leads nowhere", name, match[1])
			}
			checked[target.String()] = true
		}
	}
	if len(checked) < 100 {
		t.Errorf("only %d links were found", len(checked))
	}
}

func leadsSomewhere(w *httptest.ResponseRecorder, anchor string) bool {
	hasAnchor := anchor == "" || strings.Contains(w.Body.String(), ` id="`+anchor+`"`)
	return w.Code == http.StatusOK && hasAnchor
}

func TestTheMenuHasFiveGroupsAndEachPageOnce(t *testing.T) {
	t.Parallel()
	pages, _ := fs.Glob(files, "*.md")
	guides, _ := fs.Glob(files, "guides/*.md")
	for _, name := range append(pages, guides...) {
		marked := strings.Count(get("/"+name).Body.String(), `aria-current="page"`)
		if marked != 1 && name != "README.md" {
			t.Errorf("README.md lists %s %d times", name, marked)
		}
	}
	var groups []string
	for _, match := range regexp.MustCompile(`<h2 [^>]*>(.*)</h2>`).
		FindAllStringSubmatch(get("/").Body.String(), -1) {
		groups = append(groups, match[1])
	}
	// The search knows the groups by these names.
	if got := strings.Join(groups, " "); got != "Start Guides Concepts Reference Internals" {
		t.Errorf("the groups are %s", got)
	}
}
