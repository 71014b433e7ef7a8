package operator

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// usage returns the command "unio tenant usage".
func (t *target) usage() *cobra.Command {
	var from, to, by string
	var asCSV bool
	cmd := &cobra.Command{
		Use:     "usage [NAME] [--from DAY] [--to DAY] [--by hour|day|month] [--csv]",
		Short:   "Show what tenants have used",
		Example: "  unio tenant usage --from 2026-01-01 --to 2026-02-01 --by month --csv",
		Args:    cobra.MaximumNArgs(1),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			// Usage is counted in days of UTC, so a local date would divide one.
			from, to = withZone(from, time.UTC), withZone(to, time.UTC)
			query := url.Values{"tenant": args, "from": {from}, "to": {to}, "by": {by}}
			if !asCSV {
				return listPages(t, cmd, c, "/usage", query, []string{
					"TENANT", "TIME (UTC)", "MINUTES", "PEAK", "IN", "BYTES IN", "OUT", "BYTES OUT",
					"STORED", "RESULTS", "REFUSALS",
				}, usageRow)
			}
			all, err := readPages[usage.Usage](cmd, c, "/usage", query)
			if err != nil {
				return err
			}
			return usage.WriteCSV(cmd.OutOrStdout(), all)
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&from, "from", "", "the first `DAY` in UTC, or a time of RFC 3339; 31 days ago by default")
	fs.StringVar(&to, "to", "", "the `DAY` or time at which it ends, which is not included")
	fs.StringVar(&by, "by", "day", "the `PERIOD` of a row: hour, day or month")
	fs.BoolVar(&asCSV, "csv", false, "print CSV")
	return cmd
}

func usageRow(u *usage.Usage) []cell {
	row := []cell{
		text(u.Tenant), text(u.Time.Format("2006-01-02 15:04")),
		number(fmt.Sprintf("%.1f", u.ConnectionMinutes)),
	}
	for _, n := range []int64{
		u.PeakConnections, u.MessagesIn, u.BytesIn, u.MessagesOut, u.BytesOut, u.StoredBytes,
		u.FlowResults, u.Refusals,
	} {
		row = append(row, number(strconv.FormatInt(n, 10)))
	}
	return row
}
