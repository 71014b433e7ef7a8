package terminal

import (
	"runtime"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// Quote returns a word as the shell of this system needs it: cmd on Windows, and sh elsewhere.
func Quote(word string) string {
	if runtime.GOOS == "windows" {
		return quoteForCmd(word)
	}
	return quoteForSh(word)
}

func quoteForSh(word string) string {
	if word == "" || strings.ContainsAny(word, " \t'\"\\$&;()<>|*?[#~`!") {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}

// cmdOperators are the characters that cmd acts on outside of double quotes.
const cmdOperators = "&|<>()^"

// quoteForCmd returns a word as one types it at the prompt of cmd. The line is parsed twice: cmd
// expands variables and acts on operators, and then the program splits the rest into arguments.
// cmd has no notation for a line end in a word.
func quoteForCmd(word string) string {
	if word == "" {
		return `""`
	}
	if !strings.ContainsAny(word, cmdOperators+" \t\"%,;=") {
		return word
	}
	// cmd expands %NAME% even in quotes, and has no escape for it. No variable is named "NAME" with
	// the quotes, so the text between percent signs is quoted by itself.
	parts := strings.Split(word, "%")
	for i, part := range parts {
		if part != "" {
			parts[i] = escapeOperators(quoteArgument(part))
		}
	}
	return strings.Join(parts, "%")
}

// quoteArgument puts a word into double quotes by the rules of the C runtime, in which backslashes
// are special only before a quote. It does not write a quote as two, because Go and the C runtime
// read that differently.
func quoteArgument(word string) string {
	parts := strings.Split(word, `"`)
	for i, part := range parts {
		trailingBackslashes := part[len(strings.TrimRight(part, `\`)):]
		parts[i] = part + trailingBackslashes
	}
	return `"` + strings.Join(parts, `\"`) + `"`
}

// escapeOperators adds carets to a quoted argument if its quotes do not protect it. cmd does not
// know \", so each quote within the argument ends or resumes the quoted text.
func escapeOperators(argument string) string {
	parts := strings.Split(argument, `"`)
	isProtected := len(parts)%2 == 1
	for i := 0; i < len(parts); i += 2 {
		isProtected = isProtected && !strings.ContainsAny(parts[i], cmdOperators)
	}
	if isProtected {
		return argument
	}
	// With a caret before each quote, cmd sees no quoted text, so that carets work everywhere.
	var escaped strings.Builder
	for _, c := range argument {
		if strings.ContainsRune(cmdOperators+`"`, c) {
			escaped.WriteByte('^')
		}
		escaped.WriteRune(c)
	}
	return escaped.String()
}

// Examples returns lines of commands that are written for sh as the shell of this system needs
// them. It translates quotes, continued lines, comments after two spaces, and an echo into a pipe.
func Examples(lines string) string {
	if runtime.GOOS == "windows" {
		return examplesForCmd(lines)
	}
	return lines
}

// shSyntax matches what cmd needs in another form.
var shSyntax = lazyregexp.New(`echo [^|\n]* \||"[^"]*"|'[^']*'|\\\n|  # .*`)

func examplesForCmd(lines string) string {
	return shSyntax.ReplaceAllStringFunc(lines, func(found string) string {
		switch found[0] {
		case 'e': // The echo of cmd would print the quotes, and the space before the pipe.
			return strings.ReplaceAll(strings.TrimSuffix(found, " |"), "'", "") + "|"
		case '"', '\'':
			return quoteForCmd(found[1 : len(found)-1])
		case '\\':
			return "^\n"
		default:
			return "  & rem" + strings.TrimPrefix(found, "  #")
		}
	})
}
