//go:build e2e

package compat

import (
	"errors"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	flagInHelp  = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)`)
	commandWord = regexp.MustCompile(`^[a-z][\w-]*$`)
)

// describeCommands lists the commands and their flags, from the help and from the completions for
// shells. What known has beyond that is tried, because a former spelling may work without being
// shown.
func describeCommands(t *testing.T, v, _ *version, known facts) facts {
	f := facts{}
	var visit func(words []string, help string)
	visit = func(words []string, help string) {
		name := strings.Join(append([]string{"unio"}, words...), " ")
		f.has(name)
		for _, m := range flagInHelp.FindAllStringSubmatch(help, -1) {
			f.has(name + " " + m[2])
			f.has(strings.TrimSpace(name + " " + m[1]))
		}
		for _, flag := range completions(t, v, words, "-") {
			if strings.HasPrefix(flag, "-") {
				f.has(name + " " + flag)
			}
		}
		below := completions(t, v, words, "")
		for _, subject := range slices.Sorted(maps.Keys(known)) {
			word, ok := strings.CutPrefix(subject, name+" ")
			if _, shown := f[subject]; !ok || shown || slices.Contains(below, word) {
				continue
			}
			if !strings.HasPrefix(word, "-") {
				below = append(below, word)
			} else if accepts(t, v, words, word) {
				f.has(subject)
			}
		}
		for _, word := range below {
			if !commandWord.MatchString(word) || word == "help" || slices.Contains(words, word) {
				continue
			}
			// An argument, such as the name of a scenario, has no help of its own.
			longer := append(slices.Clone(words), word)
			if text := askHelp(t, v, longer); text != refused && text != help {
				visit(longer, text)
			}
		}
	}
	visit(nil, askHelp(t, v, nil))
	return f
}

// refused is the answer of a command whose exit status is not 0.
const refused = "refused"

// answer returns what a command prints that only tells about itself.
func answer(t *testing.T, v *version, args ...string) string {
	t.Helper()
	return v.derive(t, "unio "+strings.Join(args, " "), func() string {
		out, err := v.command(args...).CombinedOutput()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
			return refused
		}
		must(t, err)
		return string(out)
	})
}

func askHelp(t *testing.T, v *version, words []string, more ...string) string {
	t.Helper()
	return answer(t, v, slices.Concat(words, []string{"--help"}, more)...)
}

// accepts reports whether a command knows a flag. After --help it does nothing else.
func accepts(t *testing.T, v *version, words []string, flag string) bool {
	t.Helper()
	text := askHelp(t, v, words, flag, "1")
	return text != refused && !strings.Contains(strings.ToLower(text), "unknown")
}

// completions returns the described words that a shell offers after some words and a prefix.
func completions(t *testing.T, v *version, words []string, prefix string) (offered []string) {
	t.Helper()
	args := slices.Concat([]string{"__complete"}, words, []string{prefix})
	for line := range strings.Lines(answer(t, v, args...)) {
		if word, _, described := strings.Cut(line, "\t"); described {
			offered = append(offered, word)
		}
	}
	return offered
}
