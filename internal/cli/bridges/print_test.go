package bridges

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/bridge"
)

func TestTheListSaysTheCauseInASentence(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cmd := new(cobra.Command)
	cmd.SetOut(&out)
	down := bridge.Status{
		Name: "cloud", State: bridge.Waiting, Cause: "dial tcp a:1: connect: connection refused",
		Summary: "a:1 refuses the connection",
	}
	if err := new(flags).print(cmd, []bridge.Status{down}); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(out.String(), down.Summary+"\n") {
		t.Errorf("the list is\n%s", out.String())
	}
}
