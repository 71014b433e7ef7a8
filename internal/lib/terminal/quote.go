package terminal

import "strings"

// Quote returns a word as a shell needs it.
func Quote(word string) string {
	if strings.ContainsAny(word, " \t'\"\\$&;()<>|*?[#~`!") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}
