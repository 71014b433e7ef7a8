//go:build e2e && unix

package guides

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// block is a fenced block of a page, or a comment with commands.
type block struct {
	where    string // FILE:LINE
	language string
	file     string // the file that the block shows; "" if it does not name one
	text     string
	skip     bool // it is for the reader alone
	hidden   bool // it is for the test alone
	machines []string
}

var (
	fileName = regexp.MustCompile(`^(?:#|<!--) ([\w./-]+)(?: -->)?\n`)
	notRun   = regexp.MustCompile(`^<!-- not run: .+ -->$`)
	// the machines of the next block, or of the hidden commands that follow
	onMachines = regexp.MustCompile(`^<!-- (?:sh )?on ([\w ]+?)(?: -->)?$`)
)

// blocks returns the fenced blocks of a page.
func blocks(path string) ([]block, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var all []block
	var open *block
	var before string // the last line that is not empty
	for i, line := range strings.Split(string(text), "\n") {
		trimmed := strings.TrimSpace(line)
		language, fence := strings.CutPrefix(trimmed, "```")
		if strings.HasPrefix(trimmed, "<!-- sh") || open != nil && open.hidden && trimmed == "-->" {
			language, fence = "sh", true
		}
		switch {
		case fence && open == nil:
			where := fmt.Sprintf("%s:%d", path, i+1)
			open = &block{
				where: where, language: language,
				skip: notRun.MatchString(before), hidden: strings.HasPrefix(trimmed, "<!-- sh"),
			}
			if open.hidden {
				before = trimmed
			}
			if m := onMachines.FindStringSubmatch(before); m != nil {
				open.machines = strings.Fields(m[1])
			}
		case fence:
			if m := fileName.FindStringSubmatch(open.text); m != nil {
				open.file = m[1]
			}
			all = append(all, *open)
			open = nil
		case open != nil:
			open.text += line + "\n"
		}
		if trimmed != "" {
			before = trimmed
		}
	}
	return all, nil
}
