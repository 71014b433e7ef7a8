package config_test

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/generated"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const manual = "../docs/unio.conf.md"

// optionList finds the lists of options that work. The comment before a list names its options,
// and a star in a name stands for any text. Each option must be named by one list.
var optionList = regexp.MustCompile(`(?s)(<!-- options: ([^\n]*) -->\n).*?(<!-- end -->)`)

// TestManualHasEveryOption checks the lists of the manual; -update writes them. The list of an
// option depends on the comments alone: see optionList.
func TestManualHasEveryOption(t *testing.T) {
	text := testenv.ReadFile(t, manual)
	left := slices.DeleteFunc(config.Options(), func(o config.Option) bool {
		return o.State != config.Available
	})
	page := optionList.ReplaceAllStringFunc(string(text), func(part string) string {
		m := optionList.FindStringSubmatch(part)
		var listed []config.Option
		for pattern := range strings.FieldsSeq(m[2]) {
			before := len(listed)
			left = slices.DeleteFunc(left, func(o config.Option) bool {
				found, err := path.Match(pattern, o.Name)
				if found {
					listed = append(listed, o)
				}
				return found && err == nil
			})
			if len(listed) == before {
				t.Errorf("%s: no option %s is left for the list %q", manual, pattern, m[2])
			}
		}
		return m[1] + available(listed) + m[3]
	})
	for _, o := range left {
		t.Errorf("%s: no comment before a list names the option %s", manual, o.Name)
	}
	generated.File(t, manual, page)
	generated.Part(t, manual, "refused", others(config.Refused))
	generated.Part(t, manual, "no effect", others(config.NoEffect))
}

// available returns a section for each of some options that work.
func available(options []config.Option) string {
	var b strings.Builder
	for _, o := range options {
		def, reload := "none", "yes"
		if o.Default != "" {
			def = "`" + o.Default + "`"
		}
		if o.Fixed {
			reload = "no"
		}
		fmt.Fprintf(&b, "#### %s\n\n%s\n\n", names(o), withLinks(o.Doc))
		fmt.Fprintf(&b, "*For:* %s · *Values:* %s · *Default:* %s · *Reload:* %s",
			o.Scope, o.Values(), def, reload)
		if o.Since != "" {
			fmt.Fprintf(&b, " · *Since:* %s", o.Since)
		}
		b.WriteString("\n\n")
	}
	return b.String()
}

// pagePath finds the path of a page of the manual in the text of an option.
var pagePath = regexp.MustCompile(`docs/([a-z-]+\.md)`)

// withLinks turns the paths of pages into links. The options' texts have no Markdown, because the
// API and the console show them, too.
func withLinks(doc string) string { return pagePath.ReplaceAllString(doc, "[$1]($1)") }

// others returns a section for each option in a state other than Available.
func others(state config.State) string {
	var b strings.Builder
	for _, o := range config.Options() {
		if o.State == state {
			fmt.Fprintf(&b, "### %s\n\n%s\n\n*For:* %s\n\n", names(o), o.Doc, o.Scope)
		}
	}
	return b.String()
}

// names returns the names of an option, each with an anchor for links.
func names(o config.Option) string {
	var all []string
	for _, name := range append([]string{o.Name}, o.Aliases...) {
		anchor := strings.TrimSuffix(name, "_*")
		all = append(all, fmt.Sprintf("<a id=\"%s\"></a>`%s`", anchor, name))
	}
	return strings.Join(all, ", ")
}

func TestTableIsComplete(t *testing.T) {
	seen := map[string]bool{}
	var last config.Option
	for _, o := range config.Options() {
		for _, name := range append([]string{o.Name}, o.Aliases...) {
			if seen[name] {
				t.Errorf("%s is there twice", name)
			}
			seen[name] = true
		}
		if o.Doc == "" || o.Values() == "" || strings.Contains(o.Doc, "|") {
			t.Errorf("%s: doc %q, values %q", o.Name, o.Doc, o.Values())
		}
		if o.State == config.Refused && o.Later == "" {
			t.Errorf("no work is to bring %s", o.Name)
		}
		if o.Kind == config.Number && o.Min >= o.Max {
			t.Errorf("%s has no range", o.Name)
		}
		if o.Kind == config.Word && len(o.Words) == 0 {
			t.Errorf("%s has no words", o.Name)
		}
		// A part begins where the order is broken: there are three.
		if o.Name < last.Name &&
			!slices.Contains([]string{"accept_protocol_versions", "address"}, o.Name) {
			t.Errorf("%s is not in alphabetical order", o.Name)
		}
		last = o
	}
}

// TestEveryWordOfMosquittoIsKnown names the words of mosquitto.conf(5) of Mosquitto
// 2.0 and 2.1, and those that its manual leaves out.
func TestEveryWordOfMosquittoIsKnown(t *testing.T) {
	text := testenv.ReadFile(t, "testdata/words.txt")
	known := map[string]bool{}
	for _, o := range config.Options() {
		for _, name := range append([]string{o.Name}, o.Aliases...) {
			known[name] = true
		}
	}
	words := strings.Fields(string(text))
	if len(words) < 140 {
		t.Errorf("only %d words", len(words))
	}
	for _, word := range words {
		if !known[word] {
			t.Errorf("%s is not known", word)
		}
	}
}
