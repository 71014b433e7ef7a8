package passwd

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// copySuffix ends the name of the file that collects what -c has replaced.
const copySuffix = ".replaced"

// keepOtherUsers copies a file that -c is about to replace, if it has other users than the given
// one, and says so. A failure is only a warning, because the entry points of containers repeat -c
// at each start, often for a file in a folder that they cannot write.
func (p *call) keepOtherUsers(path, user string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return
	}
	old, err := auth.OpenEditor(path)
	if err != nil {
		fmt.Fprintf(p.errOut, "Warning: -c replaces %s without a copy, because it cannot be "+
			"read: %v\n", path, files.Explain(err))
		return
	}
	others := slices.DeleteFunc(old.Names(), func(name string) bool { return name == user })
	if len(others) == 0 {
		return
	}
	outcome := "The old lines are kept in " + path + copySuffix
	if err := addToCopy(path+copySuffix, old); err != nil {
		outcome = fmt.Sprintf("No copy could be kept: %v", files.Explain(err))
	}
	fmt.Fprintf(p.errOut, "Warning: -c removes %s from %s. %s. To add a user to a file, leave "+
		"out -c.\n", describeUsers(others), path, outcome)
}

// addToCopy merges a file into its copy, which keeps the users of earlier calls.
func addToCopy(path string, old *auth.Editor) error {
	kept, err := auth.OpenOrNewEditor(path)
	if err != nil {
		return err
	}
	kept.Merge(old)
	return kept.Save()
}

// describeUsers names the first few of some users.
func describeUsers(names []string) string {
	const maxNamed = 5
	quoted := make([]string, min(len(names), maxNamed))
	for i := range quoted {
		quoted[i] = fmt.Sprintf("%.100q", names[i])
	}
	list := strings.Join(quoted, ", ")
	switch {
	case len(names) == 1:
		return "the user " + list
	case len(names) > maxNamed:
		return fmt.Sprintf("the users %s and %d more", list, len(names)-maxNamed)
	}
	return "the users " + list
}
