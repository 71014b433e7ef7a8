package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var sample = New(fstest.MapFS{
	"README.md": {Data: []byte("# Contents\n\n[Start](guides/start.md#the-first-step)\n\n" +
		"## Guides\n\n- [Start](guides/start.md): a walk\n\n" +
		"## Reference\n\n- [Code](../broker)\n\n### Setup\n\n" +
		"- [Options](options.md): a list\n")},
	"guides/start.md": {Data: []byte("# Start\n\n## The `first` step\n\n" +
		"Set max_queued to keep <b>more</b> & more, as [the code](../../broker/queue.go#L1) does.\n" +
		"\n## The `first` step\n\n![A picture](../images/a.svg)\n\n" +
		`<a id="old"></a>[Certificates](../options.md#certificates)` + "\n")},
	"options.md": {Data: []byte("# Options\n\n" +
		`## <a id="max_queued"></a>` + "`max_queued`\n\nThe longest queue, with `<T>`.\n\n" +
		"## Certificates\n\n| Key | |\n|---|--:|\n| `" + strings.Repeat("k", maxUnbroken+1) +
		"` | It enables TLS. |\n")},
	"images/a.svg": {Data: []byte("<svg/>")},
	synonymsFile:   {Data: []byte("# A comment\ntls, secure socket\n")},
	keywordsFile:   {Data: []byte("options.md#certificates padlock\n")},
})

func get(path string) (status int, body string) {
	w := httptest.NewRecorder()
	sample.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code, w.Body.String()
}

func TestPagesHaveTheirAnchorsAndLinks(t *testing.T) {
	t.Parallel()
	for path, texts := range map[string][]string{
		"/": {"<title>Contents ·", `href="guides/start.md#the-first-step"`, `href="./style.css"`},
		"/guides/start.md": {
			`id="the-first-step"`, `id="the-first-step-1"`, `href="./../style.css"`,
			`href="` + repository + `broker/queue.go#L1"`, `src="../images/a.svg"`,
		},
		"/options.md": {
			`<h2 id="max_queued"><code>`, `align="right"`, "&lt;T&gt;", `<code class="long">`,
		},
		"/script.js":    {"hashchange"},
		"/images/a.svg": {"<svg/>"},
		"/style.css":    {"color-scheme"},
	} {
		status, body := get(path)
		for _, text := range texts {
			if status != http.StatusOK || !strings.Contains(body, text) {
				t.Errorf("%s has status %d, and lacks %s:\n%s", path, status, text, body)
			}
		}
	}
	for _, path := range []string{"/gone.md", "/guides", "/images/", "/../manual.go"} {
		if status, _ := get(path); status != http.StatusNotFound {
			t.Errorf("%s has status %d", path, status)
		}
	}
}

func TestALongPathGetsAShortAnswer(t *testing.T) {
	t.Parallel()
	status, body := get(strings.Repeat("/a", 100_000))
	if status != http.StatusNotFound || len(body) > 1000 {
		t.Errorf("got status %d with %d bytes", status, len(body))
	}
}

func TestTheMenuIsUnfoldedAtThePage(t *testing.T) {
	t.Parallel()
	for path, texts := range map[string][]string{
		"/options.md": {
			"<details><summary>Guides", "<details open><summary>Reference",
			"<details open><summary>Setup", `href="./options.md" aria-current="page"`,
			`<a href="#certificates">`, `href="` + repository + `broker"`,
		},
		"/guides/start.md": {
			"<details open><summary>Guides", "<details><summary>Setup", `href="./../options.md"`,
		},
		"/search":      {"<details open><summary>Guides", "<details><summary>Reference"},
		"/a/b/gone.md": {`href="./../../guides/start.md"`},
	} {
		_, body := get(path)
		menu, _, _ := strings.Cut(body, "<main>")
		for _, text := range texts {
			if !strings.Contains(menu, text) {
				t.Errorf("the menu of %s lacks %s:\n%s", path, text, menu)
			}
		}
	}
}

func TestASearchFindsTheBestSectionFirst(t *testing.T) {
	t.Parallel()
	const option, step = "options.md#max_queued", "guides/start.md#the-first-step"
	const certificates = "options.md#certificates"
	result := regexp.MustCompile(`<article><h2><a href="([^"]*)"`)
	for query, want := range map[string]string{
		"MAX_queued":          option + " " + step,
		"longest  max_queued": option + " " + step, // A section need not have all words.
		"<t>":                 option,
		"how do I keep it?":   step,         // Filler words are left out.
		"keeping":             step,         // Words are reduced to stems.
		"secure sockets":      certificates, // This is a synonym.
		"padlock":             certificates, // This is a keyword.
		"certifi":             certificates, // The link to a moved section is not found.
		"certifciates":        certificates,
		"longest zebra":       option,
		"the zebra":           "",
		"A comment":           "",
		"\xff'’_":             "",
		"":                    "",

		strings.Repeat("keep ", maxWords+1): "",
	} {
		_, body := get("/search?q=" + url.QueryEscape(query))
		var got []string
		for _, match := range result.FindAllStringSubmatch(body, -1) {
			got = append(got, match[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q finds %v", query, got)
		}
	}
}

func TestASearchNamesTheWordsThatItHasChanged(t *testing.T) {
	t.Parallel()
	_, body := get("/search?q=padlok+zebra+tls")
	for _, text := range []string{"are for “padlock”", "not mention “zebra”", "<mark>TLS</mark>"} {
		if !strings.Contains(body, text) {
			t.Errorf("the results lack %s:\n%s", text, body)
		}
	}
}

func TestASearchAnswersProgramsInJSON(t *testing.T) {
	t.Parallel()
	const refusal = `{"error":"q: a search needs 1 to 24 words, with at most 200 characters"}`
	for query, want := range map[string]string{
		"longest": `200 {"items":[{"address":"options.md#max_queued","title":"max_queued",` +
			`"page":"Options","excerpt":"The longest queue, with \u003cT\u003e."}]}`,
		"zebra": `200 {"items":[]}`,
		"":      "400 " + refusal,

		strings.Repeat("k", maxQuery+1): "400 " + refusal,
	} {
		status, body := get("/search.json?q=" + query)
		if got := fmt.Sprint(status, " ", strings.TrimSpace(body)); got != want {
			t.Errorf("%q gives %s", query, got)
		}
	}
}

func TestAQueryStaysText(t *testing.T) {
	t.Parallel()
	for _, query := range []string{`"><T>`, "<t>", "{body}<T>"} {
		_, body := get("/search?q=" + url.QueryEscape(query))
		if strings.Contains(strings.ToLower(body), "<t>") || strings.Count(body, "<h1>") != 1 {
			t.Errorf("%q gives\n%s", query, body)
		}
	}
}

func TestThePageOfASearchDoesNotGrowWithTheQuery(t *testing.T) {
	t.Parallel()
	query := strings.Repeat("x", 100_000)
	if _, body := get("/search?q=" + query); len(body) > len(query) {
		t.Errorf("the page has %d bytes", len(body))
	}
}
