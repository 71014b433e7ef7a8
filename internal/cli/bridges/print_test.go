package bridges

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/bridge"
)

func TestTheListSaysWhatIsRefusedAndHowFarABridgeIsBehind(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cmd := new(cobra.Command)
	cmd.SetOut(&out)
	late := bridge.Status{
		Name: "cloud", State: bridge.Connected, Rejected: 12, DeadLetters: 7, DroppedLetters: 5,
		LetterCause: "not authorized", Behind: &bridge.Backlog{Text: "it is 2 days behind"},
	}
	if err := new(flags).print(cmd, []bridge.Status{late}); err != nil {
		t.Fatal(err)
	}
	const want = "5 7 the remote broker has refused messages: not authorized; it is 2 days behind"
	if !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("the list is\n%s", out.String())
	}
}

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
