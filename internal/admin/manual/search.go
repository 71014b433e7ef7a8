package manual

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/ast"
	tableast "github.com/yuin/goldmark/extension/ast"
)

// Anyone who reaches the admin listener may search, so the work of one search is bounded.
const (
	maxQuery   = 200 // bytes
	maxWords   = 8
	maxResults = 30
)

// The excerpt of a result has about this many bytes before and after the first word that is found.
const (
	excerptBefore = 60
	excerptAfter  = 200
)

// section is what a search can find: the text below a heading, or a table's row with an anchor.
type section struct {
	address   string
	pageTitle string
	heading   string
	text      string
	// These are the same in lower case, with the same positions.
	lowerPageTitle, lowerHeading, lowerText string
}

// lower changes only ASCII, so that a position in the result is the same in the text.
func lower(text string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, text)
}

func (m *Manual) buildIndex() (index []section) {
	for _, name := range slices.Sorted(maps.Keys(m.pages)) {
		index = append(index, m.parse(name).sections(name)...)
	}
	for i := range index {
		s := &index[i]
		s.lowerPageTitle, s.lowerHeading = lower(s.pageTitle), lower(s.heading)
		s.lowerText = lower(s.text)
	}
	return index
}

// sections cuts the page with a name into the parts that have an address.
func (d *document) sections(name string) (all []section) {
	rowAnchor := regexp.MustCompile(`^<a id="([^"]+)">`)
	title := d.title()
	current := section{address: name, pageTitle: title}
	var texts []string
	endSection := func() {
		current.text = strings.Join(texts, " ")
		all, texts = append(all, current), nil
	}
	for n := d.root.FirstChild(); n != nil; n = n.NextSibling() {
		switch n := n.(type) {
		case *ast.Heading:
			endSection()
			current = section{address: name + "#" + idOf(n), pageTitle: title, heading: d.text(n)}
		case *tableast.Table:
			for row := n.FirstChild(); row != nil; row = row.NextSibling() {
				cell := row.FirstChild()
				anchor := rowAnchor.FindSubmatch(cell.Lines().Value(d.source))
				if anchor == nil {
					texts = append(texts, d.text(row))
					continue
				}
				all = append(all, section{
					address: name + "#" + string(anchor[1]), pageTitle: title,
					heading: d.text(cell), text: d.text(row.LastChild()),
				})
			}
		default:
			texts = append(texts, d.text(n))
		}
	}
	endSection()
	return all
}

// score says how well a section fits the words. It is zero unless the section has them all.
func (s *section) score(words []string) (total int) {
	for _, word := range words {
		points := min(strings.Count(s.lowerText, word), 3)
		if strings.Contains(s.lowerPageTitle, word) {
			points += 3
		}
		if strings.Contains(s.lowerHeading, word) {
			points += 8
		}
		if points == 0 {
			return 0
		}
		total += points
	}
	phrase := strings.Join(words, " ")
	if s.lowerHeading == phrase {
		total += 20
	}
	if len(words) > 1 && strings.Contains(s.lowerText, phrase) {
		total += 10
	}
	return total
}

// search returns the sections that have all words, the best one first.
func (m *Manual) search(words []string) []*section {
	index := m.index()
	var found []*section
	scores := make(map[*section]int)
	for i := range index {
		s := &index[i]
		if score := s.score(words); score > 0 {
			found, scores[s] = append(found, s), score
		}
	}
	slices.SortStableFunc(found, func(a, b *section) int { return scores[b] - scores[a] })
	return found
}

// searchResults returns the body of the page for a query, as HTML.
func (m *Manual) searchResults(query string) string {
	const heading = "<h1>Search</h1>\n"
	words := strings.Fields(lower(query))
	if len(words) == 0 || len(words) > maxWords || len(query) > maxQuery {
		return fmt.Sprintf("%s<p>Enter 1 to %d words, with at most %d characters.</p>\n",
			heading, maxWords, maxQuery)
	}
	found := m.search(words)
	var b strings.Builder
	b.WriteString(heading)
	switch {
	case len(found) == 0:
		b.WriteString("<p>No section has all of these words.</p>\n")
	case len(found) > maxResults:
		fmt.Fprintf(&b, "<p>These are the best %d of %d results.</p>\n", maxResults, len(found))
		found = found[:maxResults]
	}
	for _, s := range found {
		fmt.Fprintf(&b, "<article><h2>%s <small>%s</small></h2>\n<p>%s</p></article>\n",
			anchorTo(s.address, cmp.Or(s.heading, s.pageTitle)), html.EscapeString(s.pageTitle),
			s.excerpt(words))
	}
	return b.String()
}

// anchorTo returns a link as HTML.
func anchorTo(address, text string) string {
	return `<a href="` + html.EscapeString(address) + `">` + html.EscapeString(text) + "</a>"
}

// excerpt returns the text around the first of the words as HTML, in which that word is marked.
func (s *section) excerpt(words []string) string {
	start, end := 0, 0
	for _, word := range words {
		if at := strings.Index(s.lowerText, word); at >= 0 && utf8.ValidString(word) {
			start, end = at, at+len(word)
			break
		}
	}
	before, after := s.text[:start], s.text[end:]
	if len(before) > excerptBefore {
		_, wholeWords, _ := strings.Cut(before[len(before)-excerptBefore:], " ")
		before = "… " + wholeWords
	}
	if len(after) > excerptAfter {
		after = after[:strings.LastIndexByte(after[:excerptAfter], ' ')+1] + "…"
	}
	return html.EscapeString(before) + "<mark>" + html.EscapeString(s.text[start:end]) + "</mark>" +
		html.EscapeString(after)
}
