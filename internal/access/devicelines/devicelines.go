// Package devicelines writes the rights of added devices into texts of rules, finds them there, and
// removes them again. A comment with the device's name marks the lines, so the texts are all that
// is stored, and operators can edit them. The names must need no quotes.
package devicelines

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/acl"
)

const (
	// mark is followed by a name. It ends a line of rules, and precedes a user of an ACL file.
	mark = "# device "
	// removedMark is followed by a name, and ends the line that keeps a removed device out.
	removedMark = "# removed device "
)

// othersKeepTheirRights begins a text of rules, which would otherwise deny what it does not allow.
// "default allow" would open all topics to a token, and close the HTTP API.
const othersKeepTheirRights = "default pass  # Clients without a line here keep their rights.\n"

// Names returns the devices that have lines in a text of rules.
func Names(rules string) map[string]bool {
	names := map[string]bool{}
	for line := range strings.Lines(rules) {
		if name := marked(line, mark); name != "" {
			names[name] = true
		}
	}
	return names
}

// marked returns the name after a mark at the end of a rule, or "".
func marked(line, mark string) string {
	at := strings.LastIndex(line, "  "+mark)
	if at < 0 {
		return ""
	}
	name := strings.TrimSpace(line[at+len("  "+mark):])
	if strings.ContainsAny(name, ` "`) {
		return ""
	}
	return name
}

// who returns the conditions for a device. A tenant may have a user of the same name.
func who(name string) string { return "user=" + acl.Quote(name) + " tenant!=*" }

// Allowing returns the line of a rules file that lets a device use some filters.
func Allowing(name string, filters []string) string {
	values := make([]string, len(filters))
	for i, filter := range filters {
		values[i] = acl.Quote(strings.ReplaceAll(filter, "%", "%%"))
	}
	return fmt.Sprintf("allow read,write %s topic=%s  %s%s\n", who(name), strings.Join(values, ","),
		mark, name)
}

// Confine returns the console's rules with lines that confine a user to some filters. They come
// last, so that the operator's own lines decide first, and replace those of an earlier device.
func Confine(rules, name string, filters []string) string {
	// With "combine deny", a denial of the same priority would beat the line that allows.
	denying := fmt.Sprintf("deny read,write %s priority=-1  %s%s\n", who(name), mark, name)
	return appendToConsole(Remove(rules, name), Allowing(name, filters)+denying)
}

// KeepOut returns the console's rules with the line by which release 0.6.0 refuses a removed name.
// A name that needs quotes gets none, because that release would never remove it again.
func KeepOut(rules, name string) string {
	if acl.Quote(name) != name {
		return rules
	}
	return appendToConsole(rules, fmt.Sprintf("deny connect %s  %s%s\n", who(name), removedMark,
		name))
}

// WithoutKeepOuts returns the console's rules without the lines of KeepOut for some names.
func WithoutKeepOuts(rules string, isNeedless func(name string) bool) string {
	return without(rules, func(line string) bool {
		name := marked(line, removedMark)
		return name != "" && isNeedless(name)
	})
}

func appendToConsole(rules, lines string) string {
	if strings.TrimSpace(rules) == "" {
		rules = othersKeepTheirRights
	}
	return Append(rules, lines)
}

// Remove returns a text of rules without the lines of a device.
func Remove(rules, name string) string {
	return without(rules, func(line string) bool { return marked(line, mark) == name })
}

func without(rules string, isGone func(line string) bool) string {
	rest := strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(rules)), isGone), "")
	if rest != rules && rest == othersKeepTheirRights {
		return ""
	}
	return rest
}

// Append returns a text with more lines, which get its line ends.
func Append(text, lines string) string {
	if text != "" && !strings.HasSuffix(text, "\n") {
		lines = "\n" + lines
	}
	if strings.Contains(text, "\r\n") {
		lines = strings.ReplaceAll(lines, "\n", "\r\n")
	}
	return text + lines
}

// AllowingInACL returns the lines of an ACL file that let a device use some filters. The lines of a
// user decide before the patterns, so they must repeat what those deny.
func AllowingInACL(name string, filters, denied []string) string {
	var lines strings.Builder
	fmt.Fprintf(&lines, "%s%s\nuser %[2]s\n", mark, name)
	for _, filter := range denied {
		lines.WriteString("topic deny " + filter + "\n")
	}
	for _, filter := range filters {
		lines.WriteString("topic readwrite " + filter + "\n")
	}
	return lines.String()
}

// RemoveFromACL returns an ACL file without the marked user. Topic lines that somebody has added to
// it go too, because they would otherwise belong to the user above.
func RemoveFromACL(text, name string) string {
	lines := slices.Collect(strings.Lines(text))
	is := func(i int, want string) bool {
		return i < len(lines) && strings.Trim(lines[i], " \t\r\n\ufeff") == want
	}
	var rest strings.Builder
	isWithin := false
	for i := 0; i < len(lines); i++ {
		words := append(strings.Fields(lines[i]), "")
		switch {
		case is(i, mark+name) && is(i+1, "user "+name):
			isWithin = true
			i++
			continue
		case words[0] == "topic" && isWithin:
			continue
		case words[0] == "user":
			isWithin = false
		}
		rest.WriteString(lines[i])
	}
	return rest.String()
}
