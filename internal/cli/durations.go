package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/lib/amount"
)

// acceptDays lets each flag for a duration, of a command and all below it, take days and weeks.
func acceptDays(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = durationWithDays{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // The help leaves out only this default for a type of ours.
		}
	})
	for _, below := range cmd.Commands() {
		acceptDays(below)
	}
}

type durationWithDays struct{ pflag.Value }

// Set implements pflag.Value.
func (v durationWithDays) Set(text string) error {
	d, err := amount.ParseDuration(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}
