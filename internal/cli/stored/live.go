package stored

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/stored/retained"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// recount is a little more than Mosquitto's default sys_interval.
const recount = 12 * time.Second

// copyRetained copies the retained messages from one running broker to another.
func (m *migration) copyRetained(cmd *cobra.Command) error {
	ctx, out, read := cmd.Context(), cmd.OutOrStdout(), ask.Reader(cmd.InOrStdin())
	o := retained.Options{Filters: m.filters, CAFile: m.caFile}
	o.Password = func(of string) ([]byte, error) {
		fmt.Fprintf(cmd.ErrOrStderr(), "Password of %s: ", of)
		defer fmt.Fprintln(cmd.ErrOrStderr())
		password, err := read()
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return bytes.TrimRight(password, "\r\n"), err
	}
	from, err := retained.At(m.configFile, o)
	if err != nil {
		return exit.Usage(exit.Invalid, fmt.Errorf("--from: %w", err))
	}
	to, err := retained.At(cmp.Or(m.to, "mqtt://localhost"), o)
	if err != nil {
		return exit.Usage(exit.Invalid, fmt.Errorf("--to: %w", err))
	}
	all, unseen, err := from.Read(ctx)
	if unseen > 0 { // Mosquitto counts expired messages until a subscription has found them
		fmt.Fprintf(out, "Waiting %v for %s to update its count.\n", recount, from)
		clock.Sleep(ctx, recount)
		all, unseen, err = from.Read(ctx)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Read %d retained messages from %s.\n", len(all), from)
	var incomplete error
	if unseen > 0 {
		incomplete = fmt.Errorf("the $SYS topics of %s count %d more. They may start with $, "+
			"its ACL may hide them, or it has dropped them: raise its max_queued_messages, or "+
			"use -t", from, unseen)
	}
	if !m.replace {
		there, _, err := to.Read(ctx)
		if err != nil {
			return err
		}
		before := len(all)
		maps.DeleteFunc(all, func(name string, _ *mqtt.Publish) bool { return there[name] != nil })
		fmt.Fprintf(out, "Skipped %d that %s has already.\n", before-len(all), to)
	}
	if m.dryRun {
		fmt.Fprintln(out, "Nothing was written.")
		return incomplete
	}
	if err = to.Write(ctx, all); err == nil {
		fmt.Fprintf(out, "Copied %d, and read them back.\n", len(all))
	}
	return errors.Join(err, incomplete)
}
