//go:build e2e

package compat

import (
	"regexp"
	"strings"
	"testing"
)

const upgradeGuide = "docs/upgrade.md"

// announcements is the part of the upgrade guide that tells the users of a release what to change.
type announcements string

// announcedTo returns the section of the checkout's upgrade guide on a release, and those on later
// releases.
func announcedTo(t *testing.T, old *version) announcements {
	t.Helper()
	a, ok := cutAnnouncements(read(t, checkout, upgradeGuide), old.name)
	if !ok {
		t.Fatalf("%s has no section \"From %s\"", upgradeGuide, old.name)
	}
	return a
}

// cutAnnouncements relies on the order of the guide, which begins with the newest release.
func cutAnnouncements(guide, number string) (a announcements, found bool) {
	for section := range strings.SplitSeq(guide, "\n## ") {
		if strings.HasPrefix(section, "From ") {
			a += announcements(section + "\n")
		}
		if strings.HasPrefix(section, "From "+number+"\n") {
			return a, true
		}
	}
	return "", false
}

// names reports whether a code span begins with a name. A Go name may have its package before it.
func (a announcements) names(name string) bool {
	span := regexp.MustCompile("`(\\w+\\.)?" + regexp.QuoteMeta(name) + "[` (]")
	return span.MatchString(string(a))
}

// excuses reports whether a line of facts.differences is about a name that has gone or a default
// that has changed, and the guide names it.
func (a announcements) excuses(s surface, difference string) bool {
	subject, change, _ := strings.Cut(difference, ": ")
	if change != isGone && !strings.HasSuffix(subject, " default") {
		return false
	}
	if s.userName == nil {
		return false
	}
	name := s.userName.FindString(subject)
	return name != "" && a.names(name)
}

// compilerError captures the message in a line of the compiler.
var compilerError = regexp.MustCompile(`(?m)^\S+\.go:\d+:\d+: (.*)`)

// explains reports whether a build has failed only because of Go names that the guide has.
func (a announcements) explains(compilerOutput string) bool {
	var names []string
	for _, name := range qualifiedName.FindAllString(string(a), -1) {
		if a.names(name) {
			names = append(names, name[strings.LastIndex(name, ".")+1:])
		}
	}
	messages := compilerError.FindAllStringSubmatch(compilerOutput, -1)
	if len(names) == 0 || len(messages) == 0 {
		return false
	}
	announced := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)\b`)
	for _, m := range messages {
		if !announced.MatchString(m[1]) {
			return false
		}
	}
	return true
}

func TestTheUpgradeGuideExcusesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	const guide = "# Upgrading\n`broker.Before`\n" +
		"## From 0.7.0\n`broker.Old`, `Server.Stop`, `unio pub --fast`, `max_x 5`\n" +
		"## From 0.6.0\n### Metrics\n`unio_old`, `GET /api/v1/old`, `$SYS/old`\n" +
		"## From 0.5.0\n`broker.Earlier`\n"
	a, _ := cutAnnouncements(guide, "0.6.0")
	byName := map[string]surface{}
	for _, s := range surfaces {
		byName[s.name] = s
	}
	for line, want := range map[string]bool{
		"go broker.Old: is gone":                true,
		"go unio.Server.Stop: is gone":          true,
		"go broker.Ol: is gone":                 false,
		"go broker.Before: is gone":             false,
		"go broker.Earlier: is gone":            false,
		"command unio pub --fast: is gone":      true,
		"command unio sub --fast: is gone":      false,
		"command unio pub --slow: is gone":      false,
		`option max_x default: was "9", is "5"`: true,
		`option max_x maximum: was "9", is "5"`: false,
		`option max_y default: was "9", is "5"`: false,
		"served metric unio_old: is gone":       true,
		"served metric unio_older: is gone":     false,
		"served $SYS/old: is gone":              true,
		"served GET /api/v1/old 200: is gone":   true,
		"served PUT /api/v1/old: is gone":       false,
		"script max_x: is gone":                 false,
	} {
		name, difference, _ := strings.Cut(line, " ")
		if got := a.excuses(byName[name], difference); got != want {
			t.Errorf("%s: excused is %t, want %t", line, got, want)
		}
	}

	const old, other = "a.go:1:2: undefined: broker.Old\n", "a.go:3:4: undefined: broker.Earlier\n"
	for said, want := range map[string]bool{
		old: true, other: false, old + other: false, "": false,
	} {
		if got := a.explains(said); got != want {
			t.Errorf("%q: explained is %t, want %t", said, got, want)
		}
	}
}
