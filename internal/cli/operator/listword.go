package operator

import (
	"fmt"

	"github.com/spf13/cobra"
)

// saysList reports whether the only argument is the word list, with which groups of commands list.
// After "--" it is a name like any other.
func saysList(cmd *cobra.Command, args []string) bool {
	return len(args) == 1 && args[0] == "list" && cmd.ArgsLenAtDash() != 0
}

// warnOfListAsName is for a command that takes the word list for the name of a client or a topic,
// as scripts may expect. It names the command that lists.
func warnOfListAsName(cmd *cobra.Command, args []string, kind, listing string) {
	if saysList(cmd, args) {
		warn(cmd, fmt.Sprintf("\"list\" is taken as a %s. To list, run '%s'.", kind, listing))
	}
}
