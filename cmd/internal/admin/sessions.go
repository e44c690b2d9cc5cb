package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

const (
	// reportTime is longer than a node works on a request, so that its own refusal arrives.
	reportTime = 15 * time.Second
	// maxReports is the most rooms on which a search with --at reports.
	maxReports = 3
)

// sessionFlags are the flags that all commands about sessions have.
type sessionFlags struct {
	outputFlags
	project string
}

func (f *sessionFlags) add(cmd *cobra.Command, args cobra.PositionalArgs) {
	f.outputFlags.add(cmd, args)
	cmd.Flags().StringVar(&f.project, "project", "", "the project (default: that of an administrator's token, else default)")
}

// ask requests a route at or below /v1/sessions. It leaves out the parameters that are empty.
func (f *sessionFlags) ask(ctx context.Context, path string, params map[string]string, p session.Period, into any) error {
	if f.project == "-" && path != "/overview" {
		return cli.UsageError("only 'meridian sessions overview' takes --project -: name one of the projects that it lists")
	}
	c, err := f.Client()
	if err != nil {
		return err
	}
	query := url.Values{}
	for _, some := range [...]map[string]string{params, {"project": f.project, "from": timeParameter(p.From), "to": timeParameter(p.To)}} {
		for name, value := range some {
			if value != "" {
				query.Set(name, value)
			}
		}
	}
	err = c.Do(ctx, http.MethodGet, "/v1/sessions"+path+"?"+query.Encode(), reportTime, into)
	var refused *nodeapi.ResponseError
	switch {
	case !errors.As(err, &refused):
	case refused.Status == http.StatusBadRequest:
		return cli.UsageError("%w", refused)
	case refused.Text == report.ErrNoSession.Error():
		return cli.UsageError("no such session: it may have expired, or is not stored yet; 'meridian sessions' lists the sessions")
	}
	return err
}

func timeParameter(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// print writes an answer as JSON, or else with the function text.
func (f *sessionFlags) print(cmd *cobra.Command, answer any, text func(*sessionText)) error {
	t := sessionText{zone: time.Local, project: f.project}
	switch {
	case f.Config != "":
		t.node = shellFlag("config", f.Config)
	case f.URL != nodeapi.DefaultURL:
		t.node = shellFlag("url", f.URL)
	}
	t.node = strings.TrimSpace(shellFlag("project", f.project) + " " + t.node)
	return f.outputFlags.print(cmd, answer, func(out *terminalText) {
		text(&t)
		out.text.WriteString(t.text.String())
	})
}

// sessionSearch is the result of 'meridian sessions'.
type sessionSearch struct {
	report.List
	Reports []report.Room `json:"reports,omitempty"` // With --at: of the first maxReports rooms in the list.

	user, room, call string
	filter           report.Filter
	namesLeft        bool // no name like user was found, but not all sessions were compared
	period           session.Period
	at               time.Time
	limit            int
}

func newSessionsCommand() *cobra.Command {
	var (
		flags sessionFlags
		times timeFlags
		s     sessionSearch
		after string
	)
	cmd := &cobra.Command{
		Use:        "sessions",
		SuggestFor: []string{"session", "timeline", "timelines", "quality", "history"},
		Short:      "Find the sessions of a person or a room, and learn why a call was bad",
		Long: `Lists sessions, the latest first. A session is one participant's stay in a room. With --at and a person, room or call, it also shows what happened in
those rooms at that time, and names the cause of each period of bad quality. Each output ends with the commands that lead further.

Times are in this machine's zone, unless they name one: 14:02, 2:02pm, "yesterday 14:02", "2026-03-01 14:02", "14:02 UTC", "20m ago", or RFC 3339. A time
without a day is the latest such time.

Outside of dev a node requires its admin token (http.admin_token): use --admin-token or MERIDIAN_ADMIN_TOKEN, or --config on its machine. The token of a
project's administrators opens the sessions of that project.`,
		Example: `  meridian sessions --user alice --at 14:02
  meridian sessions --room standup --since 7d
  meridian sessions --bad --since 1h
  meridian sessions report --room standup --project shop
  meridian sessions show PA_7hQk2mXw9TzB --from 14:00 --to 14:05
  meridian sessions overview`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if s.limit < 1 || s.limit > report.MaxLimit {
				return cli.UsageError("--limit must be from 1 to %d: the output names the command for the next page", report.MaxLimit)
			}
			if s.period, s.at, err = times.parse(time.Now()); err != nil {
				return err
			}
			if err := s.find(cmd.Context(), &flags, after); err != nil {
				return err
			}
			if !s.at.IsZero() && cmp.Or(s.user, s.filter.Search, s.room, s.call) != "" {
				if err := s.addReports(cmd.Context(), &flags); err != nil {
					return err
				}
			}
			return flags.print(cmd, &s, func(t *sessionText) { t.search(&s) })
		},
	}
	flags.add(cmd, func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || userinput.Nearest(args[0], []string{"report", "show", "overview"}) != "" {
			return cobra.NoArgs(cmd, args)
		}
		return cli.UsageError("%s: unexpected %q: name a person with --user, a room with --room, a node with --url, or a session with '%[1]s show'", cmd.CommandPath(), args[0])
	})
	f := cmd.Flags()
	f.StringVar(&s.user, "user", "", "only the sessions of this user ID or identity; if there is none, as --search")
	f.StringVar(&s.filter.Search, "search", "", "only the sessions whose display name, identity, user or room contains this text")
	f.BoolVar(&s.filter.Bad, "bad", false, "only bad sessions: 2 % bad time, refused, never connected, dropped, paused by a limit, or on a failed node")
	f.StringVar(&s.room, "room", "", "only the sessions in this room")
	f.StringVar(&s.call, "call", "", "only the sessions of the call with this ID")
	times.add(cmd, aroundUsage)
	f.IntVar(&s.limit, "limit", report.DefaultLimit, "the most sessions to list, up to 200")
	f.StringVar(&after, "after", "", "continue a list behind this cursor, which its last page has named")
	cmd.AddCommand(newSessionsReportCommand(), newSessionsShowCommand(), newSessionsOverviewCommand())
	return cmd
}

// find fills the list. A user who has no session is taken for a part of a display name.
func (s *sessionSearch) find(ctx context.Context, flags *sessionFlags, after string) (err error) {
	page := func(user string, filter report.Filter) (list report.List, err error) {
		params := map[string]string{"user": user, "search": filter.Search, "room": s.room, "call": s.call, "limit": strconv.Itoa(s.limit), "after": after}
		if filter.Bad {
			params["bad"] = "true"
		}
		err = flags.ask(ctx, "", params, s.period, &list)
		return list, err
	}
	s.List, err = page(s.user, s.filter)
	if err != nil || s.user == "" || len(s.Sessions) > 0 || cmp.Or(s.Next, after, s.filter.Search) != "" {
		return err
	}
	if s.filter.Bad {
		if good, err := page(s.user, report.Filter{}); err != nil || len(good.Sessions) > 0 {
			return err
		}
	}
	byName := report.Filter{Bad: s.filter.Bad, Search: s.user}
	list, err := page("", byName)
	if len(list.Sessions) > 0 {
		s.List, s.user, s.filter = list, "", byName
	} else {
		s.namesLeft = list.Next != ""
	}
	return err
}

// addReports asks for the reports of the first rooms in the list. If a room is so large that its report lacks the user, that of the user's session
// stands in for it.
func (s *sessionSearch) addReports(ctx context.Context, flags *sessionFlags) error {
	for i := range s.Sessions {
		found := &s.Sessions[i]
		if len(s.Reports) == maxReports || slices.ContainsFunc(s.Reports, func(r report.Room) bool { return r.Room == found.Room }) {
			continue
		}
		var r report.Room
		if err := flags.ask(ctx, "/report", map[string]string{"room": found.Room}, s.period, &r); err != nil {
			return err
		}
		if cmp.Or(s.user, s.filter.Search) != "" && !slices.ContainsFunc(r.Sessions, func(p report.Participant) bool { return p.Session == found.Session }) {
			var d report.Detail
			if err := flags.ask(ctx, "/"+url.PathEscape(string(found.Session)), nil, s.period, &d); err != nil {
				return err
			}
			r.Sessions, r.Verdicts = []report.Participant{d.Session.Participant}, d.Verdicts
		}
		s.Reports = append(s.Reports, r)
	}
	return nil
}

func newSessionsReportCommand() *cobra.Command {
	var (
		flags      sessionFlags
		times      timeFlags
		room, call string
	)
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Show all participants of a room on one time axis, with a diagnosis for each period of bad quality",
		Long: `Without a time it shows the room's latest meeting: the sessions that overlap each other. A report covers at most 12 hours and 200 sessions, and says so
if it leaves something out. 'meridian sessions --help' says how times are written.`,
		Example: `  meridian sessions report --room standup
  meridian sessions report --room standup --at "yesterday 9:30"
  meridian sessions report --room standup --from 14:00 --to 14:10`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if room == "" && call == "" {
				return cli.UsageError("name a room with --room, or a call with --call; 'meridian sessions --user ID' finds those of a person")
			}
			period, at, err := times.parse(time.Now())
			if err != nil {
				return err
			}
			if !at.IsZero() {
				period = session.Period{}
			}
			var r report.Room
			if err := flags.ask(cmd.Context(), "/report", map[string]string{"room": room, "call": call, "at": timeParameter(at)}, period, &r); err != nil {
				return err
			}
			return flags.print(cmd, &r, func(t *sessionText) { t.report(&r, call) })
		},
	}
	flags.add(cmd, cli.Takes("room"))
	cmd.Flags().StringVar(&room, "room", "", "the room")
	cmd.Flags().StringVar(&call, "call", "", "the ID of the call")
	cmd.MarkFlagsMutuallyExclusive("room", "call")
	times.add(cmd, "the whole meeting that went on at this time, or else the last one before it")
	return cmd
}

func newSessionsShowCommand() *cobra.Command {
	var (
		flags sessionFlags
		times timeFlags
	)
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Show the samples and events of one session, and the diagnoses that concern it",
		Long: `Up is from the client to its node, and down from the node to the client. The path is the worst route between regions by which its media came. Loss is
counted before retransmission and FEC. 'meridian sessions' lists the IDs, and its help says how times are written. Without --project, the operator
finds the session in any project.`,
		Example: `  meridian sessions show PA_7hQk2mXw9TzB
  meridian sessions show PA_7hQk2mXw9TzB --at 14:02`,
		RunE: func(cmd *cobra.Command, args []string) error {
			period, _, err := times.parse(time.Now())
			if err != nil {
				return err
			}
			var d report.Detail
			if err := flags.ask(cmd.Context(), "/"+url.PathEscape(args[0]), nil, period, &d); err != nil {
				return err
			}
			flags.project = cmp.Or(flags.project, d.Project)
			return flags.print(cmd, &d, func(t *sessionText) { t.detail(&d) })
		},
	}
	flags.add(cmd, func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || slices.Contains([]string{"", ".", "..", "report", "overview"}, args[0]) { // These would name other routes.
			return cli.UsageError("%s takes the ID of one session, such as PA_7hQk2mXw9TzB: 'meridian sessions' lists them", cmd.CommandPath())
		}
		return nil
	})
	times.add(cmd, aroundUsage)
	return cmd
}

func newSessionsOverviewCommand() *cobra.Command {
	var (
		flags sessionFlags
		since time.Duration
	)
	cmd := &cobra.Command{
		Use:   "overview",
		Short: "Show what got worse, by region, network, SDK and version",
		Long: `Compares the latest period with the equally long one before it. A row is marked as worse if both have at least 10 sessions and 10 minutes, and its MOS has
fallen by 0.2 or its bad share has risen by 2 points, and by more than chance explains. A new version is compared with its SDK.`,
		Example: `  meridian sessions overview
  meridian sessions overview --since 7d
  meridian sessions overview --project -`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if since < time.Hour || since > report.MaxHours*time.Hour || since%time.Hour != 0 {
				return cli.UsageError("--since must be whole hours from 1h to 90d")
			}
			var o report.Overview
			if err := flags.ask(cmd.Context(), "/overview", map[string]string{"hours": strconv.Itoa(int(since.Hours()))}, session.Period{}, &o); err != nil {
				return err
			}
			return flags.print(cmd, &o, func(t *sessionText) { t.overview(&o) })
		},
	}
	flags.add(cmd, cobra.NoArgs)
	cli.DurationVar(cmd.Flags(), &since, "since", 24*time.Hour, "the length of the period that ends now")
	return cmd
}
