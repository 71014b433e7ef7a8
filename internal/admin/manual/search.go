package manual

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"
)

// Anyone who reaches the admin listener may search, so the work of one search is bounded.
const (
	maxQuery   = 200 // bytes
	maxWords   = 24
	maxResults = 30
)

// The excerpt of a result has about this many bytes before and after the first word that is found.
const (
	excerptBefore = 60
	excerptAfter  = 200
)

// result is a section that a search has found.
type result struct {
	// Address is relative to the table of contents, such as guides/tls.md#renewal.
	Address string `json:"address"`
	Title   string `json:"title"`
	Page    string `json:"page"` // This is the title of the page.
	Excerpt string `json:"excerpt"`
}

// search returns how it has understood a text, and the best results. It fails if the text has no
// words, or too many.
func (m *Manual) search(text string) (*query, []result, error) {
	words := 0
	if len(text) <= maxQuery {
		words = len(slices.Collect(wordsOf(text)))
	}
	if words == 0 || words > maxWords {
		return nil, nil, fmt.Errorf("a search needs 1 to %d words, with at most %d characters",
			maxWords, maxQuery)
	}
	x := m.index()
	q := x.parseQuery(text)
	matches := x.rank(q)
	results := []result{}
	for _, found := range matches[:min(len(matches), maxResults)] {
		s := found.section
		results = append(results, result{
			Address: s.address, Title: s.heading, Page: s.page.title, Excerpt: x.excerpt(q, s),
		})
	}
	return q, results, nil
}

// writeSearchJSON answers with {"items": [...]}, or with status 400 and {"error": "..."}.
func (m *Manual) writeSearchJSON(w http.ResponseWriter, text string) {
	w.Header().Set("Content-Type", "application/json")
	_, results, err := m.search(text)
	var body any = map[string][]result{"items": results}
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		body = map[string]string{"error": "q: " + err.Error()}
	}
	_ = json.NewEncoder(w).Encode(body) // It fails if the client has disconnected.
}

// searchResults returns the body of the page for a query, as HTML.
func (m *Manual) searchResults(text string) string {
	const heading = "<h1>Search</h1>\n"
	q, results, err := m.search(text)
	if err != nil {
		return heading + "<p>Nothing was searched: " + html.EscapeString(err.Error()) + ".</p>\n"
	}
	var b strings.Builder
	b.WriteString(heading)
	if len(q.corrected) > 0 {
		fmt.Fprintf(&b, "<p>These results are for %s.</p>\n", quoted(q.corrected))
	}
	if len(q.unknown) > 0 {
		fmt.Fprintf(&b, "<p>The manual does not mention %s.</p>\n", quoted(q.unknown))
	}
	if len(results) == 0 {
		b.WriteString("<p>Nothing was found. Try other words, or the menu.</p>\n")
	}
	for _, r := range results {
		page := r.Page
		if page == r.Title {
			page = ""
		}
		fmt.Fprintf(&b, "<article><h2>%s <small>%s</small></h2>\n<p>%s</p></article>\n",
			anchorTo(r.Address, r.Title), html.EscapeString(page), m.index().marked(q, r.Excerpt))
	}
	return b.String()
}

// quoted returns a list of words as HTML.
func quoted(words []string) string {
	return "“" + html.EscapeString(strings.Join(words, "”, “")) + "”"
}

// wordsFound returns the words of a text that are a wording of one of the query's concepts.
func (x *index) wordsFound(q *query, text string) (found []word) {
	words := slices.Collect(wordsOf(text))
	rest := make(phrase, len(words))
	for i, w := range words {
		rest[i] = x.vocabulary.lookUp(w.text)
	}
	for _, c := range q.concepts {
		c.strikeOut(rest)
	}
	for i, w := range words {
		if rest[i] == unknownTerm {
			found = append(found, w)
		}
	}
	return found
}

// excerpt returns the text of a section around the first word of the query that it has. For a whole
// page it returns the beginning, which says what the page is for.
func (x *index) excerpt(q *query, s *section) string {
	start := 0
	if found := x.wordsFound(q, s.text); len(found) > 0 && !s.isIntroduction {
		start = found[0].start
	}
	before, after := s.text[:start], s.text[start:]
	if len(before) > excerptBefore {
		_, wholeWords, _ := strings.Cut(before[len(before)-excerptBefore:], " ")
		before = "… " + wholeWords
	}
	if len(after) > excerptAfter {
		after = after[:strings.LastIndexByte(after[:excerptAfter], ' ')+1] + "…"
	}
	return before + after
}

// marked returns an excerpt as HTML, in which the words of the query are marked.
func (x *index) marked(q *query, excerpt string) string {
	var b strings.Builder
	written := 0
	for _, w := range x.wordsFound(q, excerpt) {
		b.WriteString(html.EscapeString(excerpt[written:w.start]))
		b.WriteString("<mark>" + html.EscapeString(excerpt[w.start:w.end]) + "</mark>")
		written = w.end
	}
	return b.String() + html.EscapeString(excerpt[written:])
}
