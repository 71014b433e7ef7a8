package admin

import (
	_ "embed"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"strings"
)

// The pages do without html/template. It calls methods by name, so the linker would keep every
// exported method in the program.
var (
	//go:embed page/api.html
	apiHTML string
	//go:embed page/login.html
	loginHTML string
	//go:embed page/host.html
	hostHTML string
)

// markup formats HTML. It escapes the texts, for use in elements and in quoted attributes.
func markup(format string, texts ...string) string {
	escaped := make([]any, len(texts))
	for i, text := range texts {
		escaped[i] = html.EscapeString(text)
	}
	return fmt.Sprintf(format, escaped...)
}

// loginPage returns the page for a step of a login. root is the relative path of the console.
func loginPage(done bool, text, root string) string {
	refresh, links := "", markup(`<a href="%sapi/v1/login/oidc">Try again</a>,
or go to the <a href="%s">console</a>`, root, root)
	if done {
		refresh = markup(`<meta http-equiv="refresh" content="0; url=%s">`, root)
		links = markup(`<a href="%s">Go on</a>`, root)
	}
	return strings.NewReplacer("{refresh}", refresh, "{links}", links,
		"{root}", html.EscapeString(root), "{text}", html.EscapeString(text)).Replace(loginHTML)
}

// apiPage returns the page /api.
func apiPage(d description) string {
	var b strings.Builder
	for _, g := range d.Groups {
		b.WriteString(markup("<h2>%s</h2>\n", g.Name))
		for _, op := range g.Operations {
			writeOperation(&b, op)
		}
	}
	return strings.NewReplacer("{version}", html.EscapeString(d.Version),
		"{operations}", b.String()).Replace(apiHTML)
}

func writeOperation(b *strings.Builder, op described) {
	scope := "No authentication required"
	if op.Scope != "" {
		scope = "Scope: " + op.Scope
	}
	b.WriteString(markup(`<h3 id="%s"><span class="method">%s</span> <code>%s</code></h3>
<p>%s. %s
<span class="quiet">%s.</span></p>
`, op.Name, op.Method, op.Path, op.Summary, op.Description, scope))
	if len(op.Fields) == 0 {
		return
	}
	b.WriteString("<table>\n")
	for _, f := range op.Fields {
		b.WriteString(markup(`<tr><td><code>%s</code></td><td class="quiet">%s</td><td>%s</td>
<td>%s`, f.Name, f.In, f.Type, f.Doc))
		if f.Required {
			b.WriteString(` <span class="quiet">(required)</span>`)
		}
		b.WriteString("</td></tr>\n")
	}
	b.WriteString("</table>\n")
}

func writeUnknownHost(w http.ResponseWriter, hostPort string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusMisdirectedRequest)
	fmt.Fprint(w, markup(hostHTML, (&url.URL{Host: hostPort}).Hostname()))
}
