package flowfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// lines are the lines of tables and keys, such as flow.hot.sql. The third [[case]] is case#3. The
// library tells lines only of mistakes that it finds itself.
type lines map[string]place

// place is where a value stands.
type place struct {
	line  int
	below bool // a text of several lines begins in the next line
}

var (
	tableLine   = lazyregexp.New(`^\s*\[(\[?)\s*([^\[\]]+?)\s*\]+\s*(#.*)?$`)
	tableNumber = lazyregexp.New(`#\d+`)
	keyLine     = lazyregexp.New(`^\s*([A-Za-z0-9_.-]+)\s*=\s*(.*)$`)
)

func findLines(text string) lines {
	found, table, counts := lines{}, "", map[string]int{}
	closing := "" // of the text of several lines that has begun
	for i, line := range strings.Split(text, "\n") {
		if closing != "" {
			if strings.Contains(line, closing) {
				closing = ""
			}
			continue
		}
		if m := tableLine.FindStringSubmatch(line); m != nil {
			table = strings.NewReplacer(`"`, "", "'", "").Replace(m[2])
			if m[1] != "" {
				counts[table]++
				table = fmt.Sprintf("%s#%d", table, counts[table])
			}
			found[table] = place{line: i + 1}
			continue
		}
		m := keyLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		at := place{line: i + 1}
		for _, mark := range []string{"'''", `"""`} {
			if begun, ok := strings.CutPrefix(m[2], mark); ok && !strings.Contains(begun, mark) {
				closing, at.below = mark, strings.TrimSpace(begun) == ""
			}
		}
		found[strings.TrimPrefix(table+"."+m[1], ".")] = at
	}
	return found
}

// of returns the line of a key, or of the table around it. It is 0 if neither is known.
func (l lines) of(key string) int {
	for {
		if at, ok := l[key]; ok {
			return at.line
		}
		dot := strings.LastIndexByte(key, '.')
		if dot < 0 {
			return 0
		}
		key = key[:dot]
	}
}

// withoutNumbers returns the lines of each key in all tables with the same name, in their order.
func (l lines) withoutNumbers() map[string][]int {
	all := make(map[string][]int)
	for key, at := range l {
		key = tableNumber.ReplaceAllString(key, "")
		all[key] = append(all[key], at.line)
	}
	for _, numbers := range all {
		slices.Sort(numbers)
	}
	return all
}

// ofText returns the line in which a text begins.
func (l lines) ofText(key string) int {
	if at := l[key]; at.below {
		return at.line + 1
	}
	return l.of(key)
}
