// Package manual serves the Markdown pages of the manual as HTML, with a search. The pages use no
// scripts and only relative addresses, so they work below any path and without the internet.
//
// A page is rendered at the first request for it, and the search index is built at the first
// search. So a broker whose manual nobody reads spends no memory on it.
package manual

import (
	"bytes"
	_ "embed"
	"html"
	"io"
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
)

// Manual is an http.Handler. The path of a request is that of a file, such as /guides/start.md.
type Manual struct {
	files fs.FS
	pages map[string]func() *page // by the name of the file
	index func() []section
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
	m.index = sync.OnceValue(m.buildIndex)
	return m
}

// ServeHTTP serves a page, a picture, or the results of /search?q=WORDS.
func (m *Manual) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if name == "" {
		name = indexPage
	}
	root := "./" + strings.Repeat("../", strings.Count(name, "/"))
	switch {
	case m.pages[name] != nil:
		p := m.pages[name]()
		writePage(w, http.StatusOK, frame{root: root, title: p.title, body: p.html})
	case name == "search":
		query := r.URL.Query().Get("q")
		writePage(w, http.StatusOK,
			frame{root: root, title: "Search", query: query, body: m.searchResults(query)})
	case name == "style.css":
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(styleCSS))
	case m.isFile(name):
		http.ServeFileFS(w, r, m.files, name)
	default:
		writePage(w, http.StatusNotFound, frame{
			root: root, title: "No such page",
			body: "<h1>No such page</h1>\n<p>Try the search, or the table of contents.</p>\n",
		})
	}
}

func (m *Manual) isFile(name string) bool {
	info, err := fs.Stat(m.files, name)
	return err == nil && !info.IsDir()
}

// frame has what differs between the pages.
type frame struct {
	root  string // This is the relative address of the table of contents.
	title string
	query string // The search field shows it.
	body  string // This is HTML, and the other fields are text.
}

func writePage(w http.ResponseWriter, status int, f frame) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	page := strings.NewReplacer("{root}", f.root, "{title}", html.EscapeString(f.title),
		"{query}", html.EscapeString(f.query), "{body}", f.body).Replace(pageHTML)
	_, _ = io.WriteString(w, page) // It fails if the client has disconnected.
}
