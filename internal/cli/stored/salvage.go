package stored

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/store/disk"
)

func salvageCommand(f *storeFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage {-c FILE | --store FOLDER} [--unmounted CLIENT]... NEW",
		Short: "Copy the readable data of a damaged store to a new directory",
		Long: `Salvage copies the readable data of a damaged store to the directory NEW, and reports
what is missing. The broker must be stopped. The damaged store is not changed. NEW needs room
for about three times its size.`,
		Args: exit.Arguments("NEW"),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, dir, err := f.resolve()
			if err != nil {
				return err
			}
			s, err := disk.Salvage(dir, args[0], f.converting(cmd, cfg))
			if err != nil {
				return exit.Failed(explain(err))
			}
			printSalvaged(cmd.OutOrStdout(), &s, args[0])
			if cfg != nil && cfg.Cluster.Name != "" {
				fmt.Fprintln(cmd.OutOrStdout(), "A cluster node cannot use it directly. If the "+
					"other nodes are lost, back it up and restore that backup.")
			} else {
				fmt.Fprintf(cmd.OutOrStdout(), "To use it, move %s away and put %s in its place.\n",
					dir, args[0])
			}
			return nil
		},
	}
	f.addUnmounted(cmd)
	return cmd
}

func printSalvaged(w io.Writer, s *disk.Salvaged, folder string) {
	for _, line := range s.Damage {
		fmt.Fprintln(w, "Damaged:", line)
	}
	for _, line := range s.Lost {
		fmt.Fprintln(w, "Lost:", line)
	}
	fmt.Fprintf(w, "%s has %s.\n", folder, counted(s.Counts))
	switch {
	case len(s.Damage)+len(s.Lost) == 0:
		fmt.Fprintln(w, "No damage was found.")
	case s.Whole && len(s.Lost) == 0:
		fmt.Fprintln(w, "All logs and tables were readable.")
	default:
		fmt.Fprintln(w, "Data in the damaged parts of logs and tables may be missing. Messages "+
			"that were delivered or replaced there may reappear.")
	}
}

func counted(n disk.Counts) string {
	return fmt.Sprintf("%d sessions, %d subscriptions, %d messages in queues, %d retained messages, "+
		"%d values", n.Sessions, n.Subscriptions, n.Deliveries, n.Retained, n.Values)
}
