package arch

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestArchitectureNamesEveryGroup(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	text := tr.read(t, "ARCHITECTURE.md")
	for _, p := range tr.sorted() {
		top, _, _ := strings.Cut(p.dir, "/")
		if top == "internal" {
			top += "/" + groupOf(p.dir)
		}
		if top != "." && !strings.Contains(text, "`"+top+"`") {
			t.Errorf("ARCHITECTURE.md does not name `%s`", top)
		}
	}
}

// codeMapEntry finds the rows of the code map. Each begins with the name of a folder.
var codeMapEntry = regexp.MustCompile("(?m)^\\| `([a-z0-9/._-]+)` \\|")

func TestArchitectureNamesNoPackageThatIsGone(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	entries := codeMapEntry.FindAllStringSubmatch(tr.read(t, "ARCHITECTURE.md"), -1)
	if len(entries) == 0 {
		t.Fatal("ARCHITECTURE.md has no code map")
	}
	for _, m := range entries {
		if _, err := os.Stat(filepath.Join(tr.root, m[1])); err != nil {
			t.Errorf("ARCHITECTURE.md's code map: %v", err)
		}
	}
}

const decisionIndex = "docs/adr/README.md"

func isDecision(file string) bool { return path.Dir(file) == "docs/adr" && file != decisionIndex }

func TestIndexListsEachDecisionWithItsTitle(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	index := tr.read(t, decisionIndex)
	for _, file := range tr.texts {
		if !isDecision(file) {
			continue
		}
		firstLine, _, _ := strings.Cut(tr.read(t, file), "\n")
		entry := fmt.Sprintf("- [%s](%s)", strings.TrimPrefix(firstLine, "# "), path.Base(file))
		if strings.Count(index, "\n"+entry+"\n") != 1 {
			t.Errorf("%s must have this line once, under its subject:\n%s", decisionIndex, entry)
		}
	}
}

func TestDecisionsAreComplete(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	headings := []string{
		"## Context", "## Options", "## Decision", "## Consequence",
		"## How we would know it was wrong",
	}
	seen := make(map[int]string)
	for _, file := range tr.texts {
		if !isDecision(file) {
			continue
		}
		text := tr.read(t, file)
		var name, title int
		if _, err := fmt.Sscanf(path.Base(file), "%04d-", &name); err != nil {
			t.Errorf("%s does not begin with a number of four digits", file)
		}
		if _, err := fmt.Sscanf(text, "# %d. ", &title); err != nil || title != name {
			t.Errorf("%s does not begin with \"# %d. \"", file, name)
		}
		if other := seen[name]; other != "" {
			t.Errorf("%s and %s have one number", file, other)
		}
		seen[name] = file
		for _, h := range headings {
			if !strings.Contains(text, "\n"+h+"\n") {
				t.Errorf("%s lacks %q", file, h)
			}
		}
	}
	if len(seen) == 0 {
		t.Error("docs/adr is empty")
	}
}

func TestReadmeCommandIsWhatCIRuns(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	const command = "\nCGO_ENABLED=0 go test ./...\n"
	for _, file := range []string{"README.md", ".ci/run"} {
		if !strings.Contains(tr.read(t, file), command) {
			t.Errorf("%s has no line %q", file, strings.TrimSpace(command))
		}
	}
}

// release finds the heading of a release in CHANGELOG.md, such as "## 1.2.0".
var release = regexp.MustCompile(`(?m)^## [0-9a-f][0-9a-f.]+\b`)

// CHANGELOG.md does not mention a bug that was never released, because its readers never had it.
func TestChangelogHasNoBugfixBeforeTheFirstRelease(t *testing.T) {
	t.Parallel()
	text := loadTree(t).read(t, "CHANGELOG.md")
	if release.MatchString(text) {
		return
	}
	for i, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(line, "- [BUGFIX]") {
			t.Errorf("CHANGELOG.md:%d: nothing was released yet: say what holds, as [FEATURE], or leave it out: %.60s...", i+1, line)
		}
	}
}
