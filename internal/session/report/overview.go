package report

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// MaxHours is the longest period of an overview: 90 days.
const MaxHours = 90 * 24

const (
	// maxRows bounds a list, because clients choose the names of their networks, SDKs and versions.
	maxRows = 50

	unknown = "unknown"
	others  = "(others)"
)

// A row has got worse if both periods have enough data, and if its MOS or its bad share has changed by enough to matter and by more than chance.
const (
	// With less, a figure describes a few people or a few failed joins, and not a region or a version.
	minSessions = 10
	minMinutes  = 10

	// minMOSDrop is the step from a clean call, at about 4.4, to one with a bad minute in every ten at about 2.4.
	minMOSDrop = 0.2
	// minBadRise is more than one further bad minute in an hour.
	minBadRise = 0.02

	// A difference of two standard errors arises by chance in one of forty comparisons. Each session is one observation, because its samples depend on
	// each other.
	standardErrors = 2
	// mosSpread is the standard deviation that is assumed for the MOS of sessions, which the sums do not show: one in ten at 2.7 and the rest at 4.4
	// have it.
	mosSpread = 0.5
)

// OverviewOf compares the period of a length that ends now with the one before it, for the sum of one or more
// projects. It takes the turn of the first. The error may be ErrBusy.
func (r *Reader) OverviewOf(ctx context.Context, projects []mesh.Project, length time.Duration, now time.Time) (*Overview, error) {
	leave, err := reading{r, projects[0]}.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	o := &Overview{From: now.Add(-length), To: now, BeforeFrom: now.Add(-2 * length)}
	var total comparison
	byProject, regions, networks, sdks, versions := comparisons{}, comparisons{}, comparisons{}, comparisons{}, comparisons{}
	for period, p := range [...]session.Period{nowPeriod: {From: o.From, To: o.To}, beforePeriod: {From: o.BeforeFrom, To: o.From}} {
		answers, err := r.askEach(ctx, projects, session.Request{Sum: &p})
		if err != nil {
			return nil, err
		}
		for i, answer := range answers {
			for _, g := range slices.Concat(answer.Groups, abandoned(answer.Parts)) {
				sdk, version := sdks.of(g.SDK), versions.of(versionName(&g))
				version.family = sdk
				for _, c := range [...]*comparison{&total, byProject.of(projects[i].String()), regions.of(string(g.Region)), networks.of(g.Network), sdk, version} {
					c.sums[period].add(sum{g.Legs, g.Failures, g.Totals})
				}
			}
		}
	}
	o.Total, o.Regions, o.Networks, o.SDKs, o.Versions = total.row("total"), regions.rows(), networks.rows(), sdks.rows(), versions.rows()
	if len(projects) > 1 {
		o.Projects = byProject.sorted()
	}
	return o, nil
}

// abandoned returns a group for each stale leg whose node has failed. It has only that failure, because the database has counted the rest.
func abandoned(stale []session.Part) (groups []session.Group) {
	for i := range stale {
		if l := &stale[i]; l.NodeFailed {
			groups = append(groups, session.Group{
				Region: l.Region, Network: l.Client.Network, SDK: l.Client.SDK, Version: l.Client.Version, Failures: session.Failures{NodeFailed: 1},
			})
		}
	}
	return groups
}

func versionName(g *session.Group) string {
	if g.SDK == "" && g.Version == "" {
		return unknown
	}
	return cmp.Or(g.SDK, unknown) + " " + cmp.Or(g.Version, unknown)
}

type sum struct {
	legs     int64
	failures session.Failures
	totals   session.Totals
}

func (s *sum) add(o sum) {
	s.legs += o.legs
	s.failures.Add(o.failures, 1)
	s.totals.Add(o.totals)
}

func (s *sum) figures() Figures {
	minutes := float64(s.totals.MeasuredMs+s.totals.OutageMs) / float64(time.Minute.Milliseconds())
	return Figures{Sessions: s.legs, Failures: s.failures, Minutes: minutes, MOS: s.totals.MOS(), BadShare: s.totals.BadShare()}
}

// The indexes of comparison.sums.
const (
	nowPeriod = iota
	beforePeriod
)

// comparison is a row while it is summed up.
type comparison struct {
	sums [2]sum
	// family is the SDK of a version. A new version has no past, so it is compared with that of its SDK.
	family *comparison
}

func (c *comparison) row(name string) Row {
	r := Row{Name: name, Now: c.sums[nowPeriod].figures(), Before: c.sums[beforePeriod].figures()}
	past := r.Before
	if !past.enough() && c.family != nil {
		past = c.family.sums[beforePeriod].figures()
	}
	r.Worse = r.Now.worseThan(past)
	return r
}

func (f Figures) enough() bool { return f.Sessions >= minSessions && f.Minutes >= minMinutes }

func (f Figures) worseThan(past Figures) bool {
	if !f.enough() || !past.enough() {
		return false
	}
	n, m := float64(f.Sessions), float64(past.Sessions)
	chance := standardErrors * math.Sqrt(1/n+1/m)
	// Shares with the mean p have at most the variance p(1−p).
	p := (n*f.BadShare + m*past.BadShare) / (n + m)
	return past.MOS-f.MOS >= max(minMOSDrop, chance*mosSpread) || f.BadShare-past.BadShare >= max(minBadRise, chance*math.Sqrt(p*(1-p)))
}

// comparisons has the rows of a list by their names.
type comparisons map[string]*comparison

func (all comparisons) of(name string) *comparison {
	name = cmp.Or(name, unknown)
	if all[name] == nil {
		all[name] = &comparison{}
	}
	return all[name]
}

// sorted returns first the rows that got worse, and among equals first those with the most minutes.
func (all comparisons) sorted() []Row {
	var worse, rest []Row
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if r := all[name].row(name); r.Worse {
			worse = append(worse, r)
		} else {
			rest = append(rest, r)
		}
	}
	rows := []Row{}
	for _, some := range [...][]Row{worse, rest} {
		slices.SortStableFunc(some, func(a, b Row) int {
			return cmp.Or(cmp.Compare(b.Now.Minutes, a.Now.Minutes), cmp.Compare(b.Before.Minutes, a.Before.Minutes))
		})
		rows = append(rows, some...)
	}
	return rows
}

// rows is sorted, with one row for all beyond maxRows.
func (all comparisons) rows() []Row {
	rows := all.sorted()
	if len(rows) <= maxRows {
		return rows
	}
	var left [2]sum
	for _, r := range rows[maxRows:] {
		for period := range left {
			left[period].add(all[r.Name].sums[period])
		}
	}
	return append(rows[:maxRows], Row{Name: others, Now: left[nowPeriod].figures(), Before: left[beforePeriod].figures()})
}
