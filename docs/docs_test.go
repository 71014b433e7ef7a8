package docs

import (
	"html"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// address matches a relative link or picture of a page's body.
var address = regexp.MustCompile(`(?:href|src)="([^":]+)"`)

func TestEachLinkLeadsToAPageAndAnAnchorOfTheManual(t *testing.T) {
	t.Parallel()
	handler := Handler()
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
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

func TestTheConsoleLinksToPagesThatExist(t *testing.T) {
	t.Parallel()
	handler := Handler()
	source := testenv.ReadFile(t, filepath.FromSlash("../web/src/app/pages.ts"))
	links := regexp.MustCompile(`manual: '([^']+)'`).FindAllSubmatch(source, -1)
	if len(links) == 0 {
		t.Fatal("no page of the console names its manual")
	}
	for _, link := range links {
		path, anchor, _ := strings.Cut(string(link[1]), "#")
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/"+path, nil))
		if !leadsSomewhere(w, anchor) {
			t.Errorf("the link %s leads nowhere", link[1])
		}
	}
}
