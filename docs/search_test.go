package docs

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// firstResult returns the address that a search finds first, or "" if it finds nothing.
func firstResult(t *testing.T, query string) string {
	t.Helper()
	w := get("/search.json?q=" + url.QueryEscape(query))
	var answer struct{ Items []struct{ Address string } }
	err := json.Unmarshal(w.Body.Bytes(), &answer)
	if err != nil || w.Code != http.StatusOK {
		t.Fatalf("%q has status %d: %v", query, w.Code, err)
	}
	if len(answer.Items) == 0 {
		return ""
	}
	return answer.Items[0].Address
}

func TestFirstQuestionsFindTheirPage(t *testing.T) {
	t.Parallel()
	for _, line := range readLines(t, "testdata/questions.txt") {
		question, pages, _ := strings.Cut(line, " | ")
		first := firstResult(t, question)
		page, _, _ := strings.Cut(first, "#")
		if !slices.Contains(strings.Fields(pages), page) {
			t.Errorf("%q finds %q first, and not one of %s", question, first, pages)
		}
	}
}

// An option whose name is an ordinary word, such as user, may find a guide first.
func TestTheNameOfAnOptionFindsIt(t *testing.T) {
	t.Parallel()
	heading := regexp.MustCompile("(?m)^#+ <a id=\"([^\"]+)\"></a>`([^`]+_[^`]+)`$")
	options := heading.FindAllStringSubmatch(string(testenv.ReadFile(t, "unio.conf.md")), -1)
	if len(options) < 250 {
		t.Fatalf("only %d options have a heading", len(options))
	}
	for _, option := range options {
		if first := firstResult(t, option[2]); first != "unio.conf.md#"+option[1] {
			t.Errorf("%s finds %q first", option[2], first)
		}
	}
}

func TestKeywordsBelongToAHeading(t *testing.T) {
	t.Parallel()
	for _, line := range readLines(t, "search/keywords.txt") {
		address, keywords, _ := strings.Cut(line, " ")
		if !isPageOrHeading(address) || keywords == "" {
			t.Errorf("want the address of a page or a heading, and keywords: %s", line)
		}
	}
}
