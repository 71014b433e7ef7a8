package emqx

import (
	"fmt"
	"strconv"
	"strings"
)

// A Report has what a conversion must tell the operator. The zero value is empty.
type Report struct {
	// Left has what is not converted, and needs the operator.
	Left Findings
	// Differences has what is converted, but may not work as it did or as it was meant.
	Differences Findings
}

// A Place is a line of a file. Line is 0 for the whole file, and File is empty for no file.
type Place struct {
	File string
	Line int
}

// String returns FILE:LINE.
func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Findings are messages about places. A message that applies to several lines is kept once.
type Findings struct {
	order []finding
	lines map[finding][]int
}

type finding struct{ file, message string }

// Add adds a message, which must not contain a secret.
func (f *Findings) Add(at Place, format string, args ...any) {
	key := finding{at.File, fmt.Sprintf(format, args...)}
	lines, isKnown := f.lines[key]
	if !isKnown {
		f.order = append(f.order, key)
	}
	if at.Line > 0 && (len(lines) == 0 || lines[len(lines)-1] != at.Line) {
		lines = append(lines, at.Line)
	}
	if f.lines == nil {
		f.lines = map[finding][]int{}
	}
	f.lines[key] = lines
}

// Texts returns each message after its places, in the order in which they were added.
func (f *Findings) Texts() []string {
	var texts []string
	for _, key := range f.order {
		var numbers []string
		for _, line := range f.lines[key] {
			numbers = append(numbers, strconv.Itoa(line))
		}
		prefix := key.file
		if len(numbers) > 0 {
			prefix += ":" + strings.Join(numbers, ",")
		}
		if prefix != "" {
			prefix += ": "
		}
		texts = append(texts, prefix+key.message)
	}
	return texts
}
