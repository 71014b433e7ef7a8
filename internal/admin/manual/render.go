package manual

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// repository is where the links lead whose targets are not in the manual, such as the source code.
const repository = "https://github.com/uniomq/unio/blob/main/"

// page is a rendered file.
type page struct {
	title   string
	html    string
	outline string // This is the list of the page's sections for the menu, as HTML.
}

// document is a parsed file. Its headings have the attribute id.
type document struct {
	source   []byte
	root     ast.Node
	headings []*ast.Heading
}

func (m *Manual) parse(name string) *document {
	source, err := fs.ReadFile(m.files, name)
	if err != nil {
		panic(err) // New has found the file, and the files do not change.
	}
	markdown := parser.New(parser.WithExtensions(extension.NewTableParser()))
	d := &document{source: source, root: markdown.Parse(source)}
	uses := make(map[string]int)
	for n := d.root.FirstChild(); n != nil; n = n.NextSibling() {
		heading, ok := n.(*ast.Heading)
		if !ok {
			continue
		}
		id := d.takeID(heading)
		uses[id]++
		if uses[id] > 1 {
			id = fmt.Sprint(id, "-", uses[id]-1)
		}
		heading.SetAttribute("id", text.NewMultiLineValue(id, text.IdentityDecoder))
		d.headings = append(d.headings, heading)
	}
	return d
}

// anchorID returns the id of a node that is the start of `<a id="ID"></a>`, and otherwise "".
func (d *document) anchorID(n ast.Node) string {
	raw, ok := n.(*ast.RawHTML)
	if !ok {
		return ""
	}
	rest, ok := strings.CutPrefix(raw.Value.Value(d.source), `<a id="`)
	if !ok {
		return ""
	}
	return strings.TrimSuffix(rest, `">`)
}

// takeID returns the id for a heading. If the heading begins with an anchor, as that of an option
// does, it takes the anchor's place, so that the page does not have the id twice.
func (d *document) takeID(heading *ast.Heading) string {
	start := heading.FirstChild()
	id := d.anchorID(start)
	if id == "" {
		return slug(d.text(heading))
	}
	if end := start.NextSibling(); end != nil {
		heading.RemoveChild(end)
	}
	heading.RemoveChild(start)
	return id
}

// slug returns the anchor of a heading as GitHub makes it, so that the same links work in both.
func slug(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

func (d *document) idOf(heading *ast.Heading) string {
	id, _ := heading.Attribute("id")
	return id.Value(d.source)
}

// walk calls visit for a node and all below it, in the order of the text.
func walk(root ast.Node, visit func(ast.Node)) {
	visit(root)
	for n := root.FirstChild(); n != nil; n = n.NextSibling() {
		walk(n, visit)
	}
}

// text returns what a reader sees of a node, on one line.
func (d *document) text(root ast.Node) string {
	var b bytes.Buffer
	walk(root, func(n ast.Node) {
		if _, isBlock := n.(ast.BlockNode); isBlock {
			b.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.Text:
			b.WriteString(n.Value.Value(d.source))
			if n.SoftLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(n.Value.Value(d.source))
		case *ast.CodeBlock:
			b.Write(n.Value.Bytes(d.source))
		}
	})
	return strings.Join(strings.Fields(b.String()), " ")
}

func (d *document) title() string {
	if len(d.headings) == 0 {
		return ""
	}
	return d.text(d.headings[0])
}

func (m *Manual) render(name string) *page {
	d := m.parse(name)
	walk(d.root, func(n ast.Node) {
		switch n := n.(type) {
		case *ast.Link:
			address := m.resolve(name, n.Destination.Value(d.source))
			n.Destination = text.NewSingleLineValue(address, text.IdentityDecoder)
		case *ast.CodeSpan:
			if hasLongWord(d.text(n)) {
				n.SetAttribute("class", text.NewMultiLineValue("long", text.IdentityDecoder))
			}
		}
	})
	// The Content-Security-Policy allows no attribute style. The manual's HTML is only anchors.
	tables := extension.NewTableHTMLRenderer(
		extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	renderer := html.New(html.WithUnsafe(), html.WithExtensions(tables))
	var b strings.Builder
	_ = renderer.Render(&b, d.source, d.root) // A Builder has no errors.
	// A wide table or example scrolls by itself, and the keyboard must be able to scroll it.
	body := strings.NewReplacer("<table>", `<table tabindex="0">`, "<pre>", `<pre tabindex="0">`).
		Replace(b.String())
	return &page{title: d.title(), html: body, outline: d.outline()}
}

// maxUnbroken is the length up to which a word of code stays on one line. A longer one may break
// anywhere, because it would make its table wider than the page.
const maxUnbroken = 32

func hasLongWord(code string) bool {
	return slices.ContainsFunc(strings.Fields(code), func(word string) bool {
		return len(word) > maxUnbroken
	})
}

// resolve returns the address for a link on a page.
func (m *Manual) resolve(pageName, link string) string {
	file, anchor, hasAnchor := strings.Cut(link, "#")
	target := path.Join(path.Dir(pageName), file)
	if file == "" || strings.Contains(file, ":") || m.isFile(target) {
		return link
	}
	address := repository + path.Join("docs", target)
	if hasAnchor {
		address += "#" + anchor
	}
	return address
}

// outline returns the list of the page's sections and their subsections, as HTML.
func (d *document) outline() string {
	var b strings.Builder
	for _, heading := range d.headings {
		if heading.Level == 2 || heading.Level == 3 {
			fmt.Fprintf(&b, "<li class=\"level%d\">%s</li>\n",
				heading.Level, anchorTo("#"+d.idOf(heading), d.text(heading)))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return `<ul class="outline" aria-label="On this page">` + b.String() + "</ul>"
}
