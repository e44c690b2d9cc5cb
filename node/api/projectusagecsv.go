package api

import (
	"encoding/csv"
	"io"
	"regexp"
	"strconv"

	"github.com/meridian-sfu/meridian/internal/audit"
)

// formulaStart matches what makes a spreadsheet compute a cell. In many countries a spreadsheet also begins a cell after a semicolon.
var formulaStart = regexp.MustCompile(`(^|[;\n])([ "]*[-=+@\t\r])`)

// betweenBreaks matches all but the control characters that CSV itself copes with.
var betweenBreaks = regexp.MustCompile(`[^\t\r\n]+`)

// asText puts an apostrophe before what would be a formula, and escapes what a terminal would interpret.
func asText(cell string) string {
	visible := func(text string) string { return string(audit.Visible([]byte(text))) }
	return formulaStart.ReplaceAllString(betweenBreaks.ReplaceAllStringFunc(cell, visible), "$1'$2")
}

// WriteCSV writes the rows as RFC 4180 says, under the names that they have in JSON.
func (u *ProjectUsage) WriteCSV(w io.Writer) error {
	whole := func(n int64) string { return strconv.FormatInt(n, 10) }
	minutes := func(n float64) string { return strconv.FormatFloat(n, 'f', 3, 64) }
	lines := [][]string{{"project", "name", "day", "region", "participant_minutes", "bytes_in", "bytes_out", "recordings", "recording_minutes", "pushes"}}
	for _, r := range u.Usage {
		lines = append(lines, []string{
			asText(r.Project.String()), asText(r.Name), r.Day, asText(string(r.Region)),
			minutes(r.ParticipantMinutes), whole(r.BytesIn), whole(r.BytesOut), whole(r.Recordings), minutes(r.RecordingMinutes), whole(r.Pushes),
		})
	}
	out := csv.NewWriter(w)
	out.UseCRLF = true
	return out.WriteAll(lines)
}
