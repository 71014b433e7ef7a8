package manual

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
)

// entry is a line of the table of contents: a page, or a heading with the entries below it.
type entry struct {
	title    string
	address  string // It is relative to the table of contents, and empty for a heading.
	summary  string // This is what the table of contents says about a page.
	children []*entry
}

// readContents returns the groups of the table of contents. There, a heading of level 2 begins a
// group, and one of level 3 a section of that group. Each item of a list is a link to a page,
// followed by a colon and its summary.
func (m *Manual) readContents() (groups []*entry) {
	if m.pages[indexPage] == nil {
		return nil
	}
	d := m.parse(indexPage)
	var group, parent *entry
	for n := d.root.FirstChild(); n != nil; n = n.NextSibling() {
		heading, isHeading := n.(*ast.Heading)
		switch {
		case isHeading && heading.Level == 2:
			group = &entry{title: d.text(heading)}
			groups = append(groups, group)
			parent = group
		case group == nil: // The introduction has no entries.
		case isHeading:
			parent = &entry{title: d.text(heading)}
			group.children = append(group.children, parent)
		case n.Kind() == ast.KindList:
			parent.children = append(parent.children, m.listedPages(d, n)...)
		}
	}
	return groups
}

// listedPages returns an entry for each item of a list that begins with a link.
func (m *Manual) listedPages(d *document, list ast.Node) (pages []*entry) {
	for item := list.FirstChild(); item != nil; item = item.NextSibling() {
		if !item.HasChildren() {
			continue
		}
		link, ok := item.FirstChild().FirstChild().(*ast.Link)
		if !ok {
			continue
		}
		title := d.text(link)
		pages = append(pages, &entry{
			title:   title,
			address: m.resolve(indexPage, link.Destination.Value(d.source)),
			summary: strings.TrimPrefix(d.text(item), title+": "),
		})
	}
	return pages
}

// find returns the entry of a page, if it is this entry or below it, and otherwise nil.
func (e *entry) find(name string) *entry {
	if e.address == name {
		return e
	}
	for _, child := range e.children {
		if found := child.find(name); found != nil {
			return found
		}
	}
	return nil
}

// menu returns the table of contents as HTML. The headings above the frame's page are unfolded. If
// the page has no entry, as the results of a search have none, the first group is unfolded.
func (m *Manual) menu(f frame) string {
	groups := m.contents()
	unfolded := max(0, slices.IndexFunc(groups, func(group *entry) bool {
		return group.find(f.name) != nil
	}))
	var b strings.Builder
	b.WriteString("<ul>\n")
	for i, group := range groups {
		group.writeHeading(&b, f, i == unfolded)
	}
	b.WriteString("</ul>")
	return b.String()
}

func (e *entry) writeHeading(b *strings.Builder, f frame, unfolded bool) {
	details := "<details>"
	if unfolded {
		details = "<details open>"
	}
	fmt.Fprintf(b, "<li>%s<summary>%s</summary><ul>\n", details, html.EscapeString(e.title))
	for _, child := range e.children {
		if child.address == "" {
			child.writeHeading(b, f, child.find(f.name) != nil)
		} else {
			child.writeLink(b, f)
		}
	}
	b.WriteString("</ul></details></li>\n")
}

func (e *entry) writeLink(b *strings.Builder, f frame) {
	switch {
	case e.address == f.name:
		fmt.Fprintf(b, "<li><a href=\"%s\" aria-current=\"page\">%s</a>%s</li>\n",
			html.EscapeString(f.root()+e.address), html.EscapeString(e.title), f.page.outline)
	case strings.Contains(e.address, ":"):
		fmt.Fprintf(b, "<li>%s</li>\n", anchorTo(e.address, e.title+" ↗"))
	default:
		fmt.Fprintf(b, "<li>%s</li>\n", anchorTo(f.root()+e.address, e.title))
	}
}

// anchorTo returns a link as HTML.
func anchorTo(address, text string) string {
	return `<a href="` + html.EscapeString(address) + `">` + html.EscapeString(text) + "</a>"
}
