package api

import (
	"errors"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the routes that say what projects have used.

const (
	projectUsageRoute = projectRoute + "/usage"
	allUsageRoute     = projectsRoute + "/-/usage"

	maxUsageDays = 366
	// usageCompleteHeader has ProjectUsage.Complete, for which CSV has no place.
	usageCompleteHeader = "Meridian-Usage-Complete"
	// missingHeader names each node of ProjectUsage.Missing.
	missingHeader = "Meridian-Missing-Nodes"
)

// ErrUsageOff means that the mesh has no database for usage, and needs none.
var ErrUsageOff = errors.New("this mesh stores no usage, because it has neither projects nor a database")

// ProjectUsage is the answer of GET /v1/projects/{id}/usage.
type ProjectUsage struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Complete says that every node has stored what it had counted a second before the request. Otherwise the figures may still grow.
	Complete bool       `json:"complete"`
	Usage    []UsageRow `json:"usage"` // sorted by day, project and region

	Missing []mesh.Missing `json:"missing,omitempty"` // the nodes because of which it is not complete
}

// UsageRow is what a project has used in a region on a day of UTC.
type UsageRow struct {
	Project            mesh.Project `json:"project"`
	Name               string       `json:"name"`
	Day                string       `json:"day"`
	Region             mesh.Region  `json:"region"`
	ParticipantMinutes float64      `json:"participant_minutes"`
	BytesIn            int64        `json:"bytes_in"`  // from clients
	BytesOut           int64        `json:"bytes_out"` // to clients
	Recordings         int64        `json:"recordings"`
	RecordingMinutes   float64      `json:"recording_minutes"`
	Pushes             int64        `json:"pushes"`
	DirectMinutes      float64      `json:"direct_minutes"` // part of ParticipantMinutes
}

// Minutes converts milliseconds for a UsageRow, which has three decimals.
func Minutes(ms int64) float64 { return math.Round(float64(ms)/60) / 1000 }

func (a *API) showProjectUsage(w http.ResponseWriter, r *http.Request, id mesh.Project) {
	a.showUsage(w, r, &id)
}

func (a *API) showAllUsage(w http.ResponseWriter, r *http.Request) { a.showUsage(w, r, nil) }

func (a *API) showUsage(w http.ResponseWriter, r *http.Request, id *mesh.Project) {
	params := r.URL.Query()
	first, last, ok := parseDays(w, params, time.Now())
	if !ok {
		return
	}
	format := params.Get("format")
	if format != "" && format != "json" && format != "csv" {
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "format is neither json nor csv", "leave it out for JSON"))
		return
	}
	u, err := a.deps.ProjectUsage(r.Context(), id, first, last)
	switch {
	case errors.Is(err, ErrUsageOff):
		httpapi.JSON.Write(w, httpapi.New(http.StatusConflict, err.Error(),
			"read the metrics meridian_project_…; to begin storing, create a project, or set calls.database"))
		return
	case errors.Is(err, ErrUnavailable):
		a.log.Warn("usage not read", "err", err)
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "the usage cannot be read: the mesh has no quorum",
			"try again: the nodes keep counting, and 'meridian status' says what the node waits for"))
		return
	case err != nil: // Its text may name nodes and addresses, which a project's administrator is not shown.
		a.log.Warn("usage not read", "err", err)
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "the database with the usage does not answer", "try again: the nodes keep counting, and the node's log has the cause"))
		return
	}
	u.From, u.To, u.Usage = first.Format(time.DateOnly), last.Format(time.DateOnly), append([]UsageRow{}, u.Usage...)
	projects := a.deps.Projects.Current()
	for i := range u.Usage {
		u.Usage[i].Name = projects.Of(u.Usage[i].Project).Name
	}
	if format != "csv" {
		httpapi.WriteJSON(w, http.StatusOK, u)
		return
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8; header=present")
	w.Header().Set("Content-Disposition", `attachment; filename="usage-`+u.From+`-`+u.To+`.csv"`)
	w.Header().Set(usageCompleteHeader, strconv.FormatBool(u.Complete))
	for _, m := range u.Missing {
		w.Header().Add(missingHeader, string(m.Node))
	}
	_ = u.WriteCSV(w) // It fails only if the client is gone.
}

// parseDays sends an error and returns false unless from and to are a valid period. One that is missing is the first or the last day of the other's
// month. Without both that is the present month.
func parseDays(w http.ResponseWriter, params url.Values, now time.Time) (first, last time.Time, ok bool) {
	days, some := map[string]time.Time{}, now.UTC()
	for _, name := range []string{"from", "to"} {
		if text := params.Get(name); text != "" {
			var err error
			if some, err = time.Parse(time.DateOnly, text); err != nil || some.Year() < 2000 || some.Year() > 2999 {
				httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "from or to is not a day", "write a day of UTC like 2026-12-31"))
				return first, last, false
			}
			days[name] = some
		}
	}
	month := time.Date(some.Year(), some.Month(), 1, 0, 0, 0, 0, time.UTC)
	if first, ok = days["from"]; !ok {
		first = month
	}
	if last, ok = days["to"]; !ok {
		last = month.AddDate(0, 1, -1)
	}
	switch {
	case last.Before(first):
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "to is a day before from", "swap them: both days are included"))
	case !last.Before(first.AddDate(0, 0, maxUsageDays)):
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "from and to span more than 366 days", "ask for one year at a time"))
	default:
		return first, last, true
	}
	return first, last, false
}
