package arch

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var goBlock = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// The examples are compiled and run, so an excerpt of one cannot become wrong unnoticed.
func TestEmbeddingGuideQuotesTheExamples(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	files, err := filepath.Glob(filepath.Join(tr.root, "broker", "example*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var examples strings.Builder
	for _, file := range files {
		examples.WriteString(tr.read(t, "broker/"+filepath.Base(file)))
	}
	examples.WriteString(tr.read(t, "broker/integration/example_test.go"))
	unindent := strings.NewReplacer("\t", "").Replace
	code := unindent(examples.String())
	excerpts := goBlock.FindAllStringSubmatch(tr.read(t, "docs/guides/embedding.md"), -1)
	if len(excerpts) == 0 {
		t.Fatal("docs/guides/embedding.md has no Go code")
	}
	for _, m := range excerpts {
		if !strings.Contains(code, unindent(m[1])) {
			t.Errorf("docs/guides/embedding.md has code that is in no example of broker:\n%s", m[1])
		}
	}
}
