package manual

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
)

// These files have the words that readers use and the pages do not. Each explains its format.
const (
	synonymsFile = "search/synonyms.txt"
	keywordsFile = "search/keywords.txt"
)

// index has the text of the manual as terms. A search reads all of it, which takes milliseconds.
type index struct {
	vocabulary *vocabulary
	synonyms   [][]phrase // The phrases of one group mean the same.
	sections   []*section
	meanLength float64 // This is the mean number of terms in the text of a section.
}

// indexedPage has what the sections of a page share.
type indexedPage struct {
	title string
	group string // This is its group in the table of contents.
	// labels say what the page is about: its titles, its summary and its keywords.
	labels []phrase
}

// section is what a search can find: a heading and the text up to the next one.
type section struct {
	page    *indexedPage
	address string
	heading string
	text    string
	// isIntroduction marks the section below the page's title, which stands for the whole page.
	isIntroduction bool
	// keywords say what the section is about. For an introduction, they are the page's labels.
	keywords []phrase
	// headingParts are the parts of the heading between its commas.
	headingParts []phrase
	// parents are the headings between the page's title and this one.
	parents []phrase
	terms   phrase
}

func (m *Manual) buildIndex() *index {
	x := &index{vocabulary: newVocabulary()}
	for _, line := range m.readLines(synonymsFile) {
		x.synonyms = append(x.synonyms, x.addList(line))
	}
	keywords := make(map[string][]phrase)
	for _, line := range m.readLines(keywordsFile) {
		address, list, _ := strings.Cut(line, " ")
		keywords[address] = append(keywords[address], x.addList(list)...)
	}
	for _, name := range slices.Sorted(maps.Keys(m.pages)) {
		if name != indexPage { // Its entries count for their pages.
			m.indexPage(x, name, keywords)
		}
	}
	for _, s := range x.sections {
		x.meanLength += float64(len(s.terms)) / float64(len(x.sections))
	}
	return x
}

// readLines returns the lines of a file, without comments and empty lines. A manual need not have
// the file.
func (m *Manual) readLines(name string) (lines []string) {
	text, _ := fs.ReadFile(m.files, name)
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}

// addList returns the phrases of a list with commas.
func (x *index) addList(list string) (phrases []phrase) {
	for item := range strings.SplitSeq(list, ",") {
		if terms := x.vocabulary.addSubject(item); len(terms) > 0 {
			phrases = append(phrases, terms)
		}
	}
	return phrases
}

// indexPage adds the sections of a page. The keywords are those of all addresses.
func (m *Manual) indexPage(x *index, name string, keywords map[string][]phrase) {
	d := m.parse(name)
	p := &indexedPage{title: d.title()}
	p.labels = slices.Concat(x.addList(p.title), keywords[name])
	for _, group := range m.contents() {
		if listed := group.find(name); listed != nil {
			p.group = group.title
			// The summary stays one label, so that a word in it counts less than a keyword.
			p.labels = append(p.labels,
				x.vocabulary.addSubject(listed.title), x.vocabulary.addSubject(listed.summary))
		}
	}
	var above []*ast.Heading // These are the headings that the current one is below.
	for i, heading := range d.headings {
		s := &section{page: p, heading: d.text(heading), text: d.textBelow(heading)}
		s.terms = x.vocabulary.add(s.text)
		x.sections = append(x.sections, s)
		if i == 0 {
			s.address, s.keywords, s.isIntroduction = name, p.labels, true
			continue
		}
		s.address = name + "#" + d.idOf(heading)
		s.keywords, s.headingParts = keywords[s.address], x.addList(s.heading)
		above = slices.DeleteFunc(above, func(earlier *ast.Heading) bool {
			return earlier.Level >= heading.Level
		})
		for _, parent := range above {
			s.parents = append(s.parents, x.vocabulary.add(d.text(parent)))
		}
		above = append(above, heading)
	}
}

// hasLabel reports whether a keyword or a part of the heading passes a test.
func (s *section) hasLabel(test func(phrase) bool) bool {
	return slices.ContainsFunc(s.keywords, test) || slices.ContainsFunc(s.headingParts, test)
}

// textBelow returns the text from a heading to the next one. It leaves out the blocks with the
// anchors of moved sections, because a search should find their new places.
func (d *document) textBelow(heading *ast.Heading) string {
	var texts []string
	for n := heading.NextSibling(); n != nil && n.Kind() != ast.KindHeading; n = n.NextSibling() {
		hasAnchor := false
		walk(n, func(inner ast.Node) { hasAnchor = hasAnchor || d.anchorID(inner) != "" })
		if !hasAnchor {
			texts = append(texts, d.text(n))
		}
	}
	return strings.TrimSpace(strings.Join(texts, " "))
}
