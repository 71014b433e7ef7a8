package admin

import (
	"strings"
	"testing"
)

func TestPagesEscapeEveryText(t *testing.T) {
	t.Parallel()
	const x, escaped = `<x>"%s{root}`, `&lt;x&gt;&#34;%s{root}`
	op := described{x, x, x, x, x, x, []field{{x, x, x, x, true}}}
	api := description{x, []group{{x, []described{op}}}}
	for page, want := range map[string]int{
		apiPage(api): 12, loginPage(true, x, x): 4, loginPage(false, x, x): 4,
	} {
		if strings.Count(page, escaped) != want || strings.Contains(page, "<x>") {
			t.Errorf("want %d escaped texts in:\n%s", want, page)
		}
	}
}
