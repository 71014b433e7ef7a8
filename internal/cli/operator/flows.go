package operator

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

// FlowList returns the command "unio flow list". It is the only one of its group that asks a
// broker. load is as for [Commands].
func FlowList(load func(file string) (*config.Config, error)) *cobra.Command {
	t := &streamTarget{target: &target{load: load}}
	names := []string{
		"NAME", "FROM", "STATE", "SENT", "QUEUED", "FAILED", "DROPPED", "DEAD LETTERS", "PROBLEM",
	}
	cmd := &cobra.Command{
		Use:   "list [--tenant NAME]",
		Short: "List the flows of a running broker",
		Long: `List shows the flows of flow_file and of the console. The numbers are sums over the
actions of a flow; the JSON has each action.`,
		Example: "  unio flow list",
		Args:    exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listPages(t.target, cmd, c, "/flows", t.query(), names, flowRow)
		}),
	}
	cmd.Flags().StringVar(&t.of, "tenant", "", "those of the tenant with this `NAME`")
	t.prepare(cmd)
	return cmd
}

func flowRow(f *flow.Status) []cell {
	var sent, queued, failed, dropped int64
	problem := f.Problem
	for i := range f.Actions {
		a := &f.Actions[i]
		if a.Name != flowfile.StageName { // The stage sends only to the other actions.
			sent += a.Sent
		}
		queued += int64(a.Queue)
		failed += sumOf(a.Failed)
		dropped += sumOf(a.Dropped)
		problem = cmp.Or(problem, a.Summary, a.Cause)
	}
	from := strings.Join(f.Topics, " ")
	if f.Source != nil {
		from = "Kafka: " + strings.Join(f.Source.Topics, " ")
	}
	return []cell{
		text(f.Name), text(from), flowState(f), number(count(sent)), number(count(queued)),
		number(count(failed)), number(count(dropped)), number(count(f.Letters)), text(problem),
	}
}

// flowState returns the column STATE. One action that does not run decides for its flow.
func flowState(f *flow.Status) cell {
	if f.Paused {
		return text("paused")
	}
	for i := range f.Actions {
		if f.Actions[i].State == flow.Failing {
			return cell{text: "retrying", style: trouble}
		}
		if f.Actions[i].State == flow.Elsewhere {
			return cell{text: "not running", style: trouble}
		}
	}
	switch {
	case f.Problem != "":
		return cell{text: "has a problem", style: trouble}
	case f.TopicRule == "disabled":
		return text("disabled")
	}
	return text("running")
}

func sumOf(byCause map[string]int64) (sum int64) {
	for _, n := range byCause {
		sum += n
	}
	return sum
}
