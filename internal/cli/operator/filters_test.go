package operator

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestNodeAndMachineAreTheSameFilter(t *testing.T) {
	for _, flag := range []string{"--node", "--machine"} {
		cmd := &cobra.Command{}
		addFilters(cmd)
		if err := cmd.ParseFlags([]string{flag, "node3"}); err != nil {
			t.Fatal(err)
		}
		if got := new(selection).query(cmd).Get("node"); got != "node3" {
			t.Errorf("%s: the parameter node is %q", flag, got)
		}
	}
}
