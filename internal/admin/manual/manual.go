// Package manual serves the Markdown pages of the manual as HTML, with a search. The pages use only
// relative addresses, so they work below any path and without the internet. They can be read
// without their one script.
//
// The menu is made from the table of contents: see [Manual.readContents]. The search ranks the
// sections of all pages: see [index.rank].
//
// A page is rendered at the first request for it, and the search index is built at the first
// search. So a broker whose manual nobody reads spends no memory on it.
package manual

import (
	"bytes"
	_ "embed"
	"html"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// indexPage is the table of contents.
const indexPage = "README.md"

var (
	//go:embed page.html
	pageHTML string
	//go:embed style.css
	styleCSS []byte
	//go:embed script.js
	scriptJS []byte
)

// Manual is an http.Handler. The path of a request is that of a file, such as /guides/start.md.
type Manual struct {
	files    fs.FS
	pages    map[string]func() *page // by the name of the file
	contents func() []*entry
	index    func() *index
}

// New returns the manual that has the files, which must not change.
func New(files fs.FS) *Manual {
	m := &Manual{files: files, pages: make(map[string]func() *page)}
	_ = fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, _ error) error { // It never fails.
		if path.Ext(name) == ".md" {
			m.pages[name] = sync.OnceValue(func() *page { return m.render(name) })
		}
		return nil
	})
	m.contents = sync.OnceValue(m.readContents)
	m.index = sync.OnceValue(m.buildIndex)
	return m
}

// ServeHTTP serves a page, a picture, or the results of /search?q=WORDS. Programs get the same
// results from /search.json?q=WORDS.
func (m *Manual) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if name == "" {
		name = indexPage
	}
	switch {
	case m.pages[name] != nil:
		m.writePage(w, http.StatusOK, frame{name: name, page: m.pages[name]()})
	case name == "search":
		query := r.URL.Query().Get("q")
		results := &page{title: "Search", html: m.searchResults(query)}
		if len(query) > maxQuery {
			query = "" // The page would grow with it.
		}
		m.writePage(w, http.StatusOK, frame{name: name, page: results, query: query})
	case name == "search.json":
		m.writeSearchJSON(w, r.URL.Query().Get("q"))
	case name == "style.css":
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(styleCSS))
	case name == "script.js":
		w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(scriptJS))
	case m.isFile(name):
		http.ServeFileFS(w, r, m.files, name)
	case len(name) > maxName:
		http.NotFound(w, r)
	default:
		m.writePage(w, http.StatusNotFound, frame{name: name, page: &page{
			title: "No such page",
			html:  "<h1>No such page</h1>\n<p>Try the search, or the menu.</p>\n",
		}})
	}
}

// maxName is the longest path, in bytes, whose error page has the menu. Each of its links grows
// with the path.
const maxName = 256

func (m *Manual) isFile(name string) bool {
	info, err := fs.Stat(m.files, name)
	return err == nil && !info.IsDir()
}

// frame has what differs between the responses.
type frame struct {
	name  string // This is the path of the request, without its first slash.
	page  *page
	query string // The search field shows it.
}

// root returns the relative address of the table of contents.
func (f frame) root() string { return "./" + strings.Repeat("../", strings.Count(f.name, "/")) }

func (m *Manual) writePage(w http.ResponseWriter, status int, f frame) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	parts := strings.NewReplacer("{root}", f.root(), "{title}", html.EscapeString(f.page.title),
		"{query}", html.EscapeString(f.query), "{menu}", m.menu(f), "{body}", f.page.html)
	// Anyone may ask for a page, so it is sent without a copy.
	_, _ = parts.WriteString(w, pageHTML) // It fails if the client has disconnected.
}
