package arch

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	releasesList  = "internal/e2e/compat/releases.txt"
	upgradeGuide  = "docs/upgrade.md"
	comingVersion = "cmd/unio/coming_version.txt"
)

var (
	// releaseLine matches a line of releasesList, and captures the number and the short commit.
	releaseLine = regexp.MustCompile(`(?m)^(\d+\.\d+\.\d+) ([0-9a-f]{8})[0-9a-f]{32}$`)
	// commitRow matches a row of the table of commits in upgradeGuide. It captures the commit's
	// first seven digits, which is the shortest form that git prints.
	commitRow = regexp.MustCompile(`(?m)^\| [^|]+ \| ([0-9a-f]{7})[0-9a-f] \|.*$`)
)

// numberedRelease is a line of releasesList.
type numberedRelease struct{ number, shortCommit string }

// releases returns the releases, oldest first.
func (tr *tree) releases(t *testing.T) (all []numberedRelease) {
	t.Helper()
	for line := range strings.Lines(tr.read(t, releasesList)) {
		if match := releaseLine.FindStringSubmatch(line); match != nil {
			all = append(all, numberedRelease{match[1], match[2]})
		} else if !strings.HasPrefix(line, "#") {
			t.Fatalf("%s: want \"NUMBER COMMIT\" with the whole commit, not %q", releasesList, line)
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no release", releasesList)
	}
	return all
}

func TestEveryReleaseIsInTheUpgradeGuideAndTheChangelog(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	for _, r := range tr.releases(t) {
		for file, want := range map[string]string{
			upgradeGuide:   "\n| " + r.number + " | " + r.shortCommit + " |",
			"CHANGELOG.md": "\n## " + r.number + "\n",
		} {
			if !strings.Contains(tr.read(t, file), want) {
				t.Errorf("%s lacks %q", file, strings.TrimSpace(want))
			}
		}
	}
}

func TestUsersReadNumbersOfReleasesAndNoCommits(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	rows := commitRow.FindAllStringSubmatch(tr.read(t, upgradeGuide), -1)
	if len(rows) < len(tr.releases(t)) {
		t.Fatalf("the table of commits in %s has only %d rows", upgradeGuide, len(rows))
	}
	check := func(where, text string) {
		for _, row := range rows {
			if commit := row[1]; strings.Contains(text, commit) {
				t.Errorf("%s names the commit %s: write the number of the release. "+
					"Only the table in %s has commits", where, commit, upgradeGuide)
			}
		}
	}
	for _, file := range tr.texts {
		if path.Ext(file) != ".md" {
			continue
		}
		text := tr.read(t, file)
		if file == upgradeGuide {
			text = commitRow.ReplaceAllString(text, "")
		}
		check(file, text)
	}
	for _, p := range tr.sorted() {
		for _, f := range p.files {
			check("a string in "+f.path, strings.Join(stringLiterals(f), "\n"))
		}
	}
}

// stringLiterals returns the source text of the string literals in a file.
func stringLiterals(f *file) (all []string) {
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			all = append(all, literal.Value)
		}
		return true
	})
	return all
}

func TestComingVersionIsAboveEveryRelease(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	coming := strings.TrimSpace(tr.read(t, comingVersion))
	for _, r := range tr.releases(t) {
		if slices.Compare(versionParts(t, coming), versionParts(t, r.number)) <= 0 {
			t.Errorf("%s has %s, but %s is released: raise it", comingVersion, coming, r.number)
		}
	}
}

// versionParts returns the major, minor and patch number of a version.
func versionParts(t *testing.T, version string) (parts []int) {
	t.Helper()
	texts := strings.Split(version, ".")
	for _, text := range texts {
		part, err := strconv.Atoi(text)
		if err != nil || len(texts) != 3 {
			t.Fatalf("the version %q is not MAJOR.MINOR.PATCH", version)
		}
		parts = append(parts, part)
	}
	return parts
}

// Users install both from the repository, and get the newest release with them. Home Assistant
// offers an update only when the app's version changes.
func TestChartAndAppHaveTheVersionOfTheNewestRelease(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	releases := tr.releases(t)
	want := "version: " + releases[len(releases)-1].number
	files := []string{"deploy/helm/unio/Chart.yaml", "deploy/home-assistant/config.yaml"}
	for _, file := range files {
		if !strings.Contains(tr.read(t, file), "\n"+want+"\n") {
			t.Errorf("%s lacks the line %q", file, want)
		}
	}
}

// The Supervisor builds the app with a cache, so the build must change with each release.
func TestTheAppBuildsTheNewestRelease(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	releases := tr.releases(t)
	want := "\nARG UNIO_VERSION=" + releases[len(releases)-1].shortCommit
	if !strings.Contains(tr.read(t, "deploy/home-assistant/Dockerfile"), want) {
		t.Errorf("the app's Dockerfile lacks %q", strings.TrimSpace(want))
	}
}
