package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node/api"
)

func projectUsageCommand(o *projectsOptions) *cobra.Command {
	var (
		from, to, month string
		asCSV           bool
	)
	cmd := &cobra.Command{
		Use:        "usage [ID]",
		SuggestFor: []string{"bill", "billing", "minutes"},
		Short:      "Show the minutes, bytes, recordings and pushes of projects, by day and region",
		Long: `Without an ID it shows all projects, also the deleted ones. Days are those of UTC, and the default is this month. With only --from or only --to,
the period reaches to the end or the start of that month.

If a node has not stored its latest counts, the command prints what there is, and the exit code is 1.`,
		Example: `  meridian projects usage shop
  meridian projects usage --month 2026-11 --csv > november.csv`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asCSV && o.asJSON {
				return cli.UsageError("use only one of --csv and --json")
			}
			query, err := usagePeriod(from, to, month)
			if err != nil {
				return err
			}
			var u api.ProjectUsage
			if err := o.ask(cmd.Context(), http.MethodGet, "/"+append(args, "-")[0]+"/usage?"+query.Encode(), nil, &u); err != nil {
				return err
			}
			if asCSV {
				err = u.WriteCSV(cmd.OutOrStdout())
			} else {
				err = o.print(cmd, &u, func(t *terminalText) { t.usage(&u) })
			}
			if err == nil && !u.Complete {
				return fmt.Errorf("a node has not stored its latest counts, so these figures may still grow: %s",
					cmp.Or(missingText(u.Missing), "'meridian status' shows the nodes"))
			}
			return err
		},
	}
	o.add(cmd, func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return takesProject(cmd, args)
	})
	cmd.Flags().StringVar(&from, "from", "", "first day, such as 2026-12-01")
	cmd.Flags().StringVar(&to, "to", "", "last day, which is included")
	cmd.Flags().StringVar(&month, "month", "", "a whole month, such as 2026-12")
	cmd.Flags().BoolVar(&asCSV, "csv", false, "print CSV")
	return cmd
}

// usagePeriod returns the query for the flags. The node checks the days.
func usagePeriod(from, to, month string) (url.Values, error) {
	if month != "" {
		if from+to != "" {
			return nil, cli.UsageError("use either --month, or --from and --to")
		}
		if _, err := time.Parse("2006-01", month); err != nil {
			return nil, cli.UsageError("--month: %q is not a month: write it as 2026-12", month)
		}
		from = month + "-01"
	}
	query := url.Values{}
	for name, day := range map[string]string{"from": from, "to": to} {
		if day != "" {
			query.Set(name, day)
		}
	}
	return query, nil
}

// usage adds a table with a last row of sums.
func (t *terminalText) usage(u *api.ProjectUsage) {
	if len(u.Usage) == 0 {
		t.line("Nothing was used from %s to %s (UTC).", u.From, u.To)
		return
	}
	rows := [][]string{{"DAY", "PROJECT", "REGION", "MINUTES", "GB IN", "GB OUT", "RECORDINGS", "RECORDED MINUTES", "PUSHES", "DIRECT MINUTES"}}
	minutes := func(n float64) string { return strconv.FormatFloat(n, 'f', 1, 64) }
	gigabytes := func(n int64) string { return strconv.FormatFloat(float64(n)/1e9, 'f', 3, 64) }
	add := func(day, project string, r *api.UsageRow) {
		rows = append(rows, []string{
			day, project, string(r.Region), minutes(r.ParticipantMinutes), gigabytes(r.BytesIn), gigabytes(r.BytesOut),
			strconv.FormatInt(r.Recordings, 10), minutes(r.RecordingMinutes), strconv.FormatInt(r.Pushes, 10), minutes(r.DirectMinutes),
		})
	}
	var sum api.UsageRow
	for _, r := range u.Usage {
		add(r.Day, r.Project.String(), &r)
		sum.ParticipantMinutes += r.ParticipantMinutes
		sum.BytesIn += r.BytesIn
		sum.BytesOut += r.BytesOut
		sum.Recordings += r.Recordings
		sum.RecordingMinutes += r.RecordingMinutes
		sum.Pushes += r.Pushes
		sum.DirectMinutes += r.DirectMinutes
	}
	add("total", "", &sum)
	t.line("Usage from %s to %s (UTC)", u.From, u.To)
	t.table(rows)
}
