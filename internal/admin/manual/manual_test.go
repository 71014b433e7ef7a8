package manual

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var sample = New(fstest.MapFS{
	"README.md": {Data: []byte("# Contents\n\n[Start](guides/start.md#the-first-step)\n")},
	"guides/start.md": {Data: []byte("# Start\n\n## The `first` step\n\n" +
		"Set max_queued to keep <b>more</b> & more, as [the code](../../broker/queue.go#L1) does.\n" +
		"\n## The `first` step\n\n![A picture](../images/a.svg)\n")},
	"options.md": {Data: []byte("# Options\n\n| Option | |\n|---|--:|\n" +
		`| <a id="max_queued"></a>` + "`max_queued` | The longest queue, with `<T>`. |\n")},
	"images/a.svg": {Data: []byte("<svg/>")},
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
		"/options.md":   {`<a id="max_queued">`, `align="right"`, "&lt;T&gt;"},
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

func TestASearchFindsTheSectionsWithAllWords(t *testing.T) {
	t.Parallel()
	result := regexp.MustCompile(`<article><h2><a href="([^"]*)"`)
	for query, want := range map[string]string{
		"MAX_queued":          "options.md#max_queued guides/start.md#the-first-step",
		"longest  max_queued": "options.md#max_queued",
		"longest more":        "",
		"<t>":                 "options.md#max_queued",
		"":                    "",

		strings.Repeat("e ", maxWords+1): "",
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

func TestAQueryStaysText(t *testing.T) {
	t.Parallel()
	for _, query := range []string{`"><T>`, "<t>", "{body}<T>"} {
		_, body := get("/search?q=" + url.QueryEscape(query))
		if strings.Contains(strings.ToLower(body), "<t>") || strings.Count(body, "<h1>") != 1 {
			t.Errorf("%q gives\n%s", query, body)
		}
	}
}
