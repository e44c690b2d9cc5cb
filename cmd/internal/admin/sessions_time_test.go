package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimesAsPeopleTypeThem(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	now := time.Date(2026, 3, 29, 15, 0, 0, 0, berlin) // Summer time has begun this night.
	text := func(at time.Time) string {
		if at.IsZero() {
			return "open"
		}
		return at.In(berlin).Format("02 15:04:05")
	}
	for flags, want := range map[timeFlags]string{
		{}:                                "open to open",
		{at: "14:02"}:                     "29 13:57:00 to 29 14:07:00",
		{at: " 2:02 pm"}:                  "29 13:57:00 to 29 14:07:00",
		{at: "12:02 UTC"}:                 "29 13:57:00 to 29 14:07:00",
		{at: "2026-03-29T17:32:00+05:30"}: "29 13:57:00 to 29 14:07:00",
		{at: "58m ago"}:                   "29 13:57:00 to 29 14:07:00",
		{at: "15:03"}:                     "29 14:58:00 to 29 15:08:00",
		{at: "16:00"}:                     "28 15:55:00 to 28 16:05:00",
		{at: "Yesterday 9:30"}:            "28 09:25:00 to 28 09:35:00",
		{at: "today"}:                     "29 00:00:00 to 30 00:00:00",
		{since: "90m"}:                    "29 13:30:00 to open",
		{since: "9am", to: "now"}:         "29 09:00:00 to 29 15:00:00",
		{from: "2026-03-02"}:              "02 00:00:00 to open",
		{to: "23:00"}:                     "open to 28 23:00:00",
		{from: "14:00", to: "18:00"}:      "29 14:00:00 to 29 18:00:00",
		{from: "23:50", to: "00:10"}:      "28 23:50:00 to 29 00:10:00",
		{from: "2026-03-02 14:02:10", to: "14:03"}: "02 14:02:10 to 02 14:03:00",
		{from: "2026-03-02T13:02:10.5Z"}:           "02 14:02:10 to open",
	} {
		p, _, err := flags.parse(now)
		require.NoError(t, err, flags)
		require.Equal(t, want, text(p.From)+" to "+text(p.To), flags)
	}
	for _, bad := range []string{"14", "25:00", "14:60", "13pm", "UTC", "2026-02-30", "1969-12-31", "14:02 CET", "14:02+99:00", "-5m ago", "ago", " "} {
		_, _, err := (&timeFlags{at: bad}).parse(now)
		require.ErrorContains(t, err, "is not a time", bad)
	}
	_, _, err = (&timeFlags{from: "14:00", to: "13:00"}).parse(now)
	require.ErrorContains(t, err, "--from is after --to")

	require.Equal(t, "from 2026-03-29 01:00:00 CET (UTC+01:00) to 15:00:00 CEST (UTC+02:00)", (&sessionText{zone: berlin}).period(now.Add(-13*time.Hour), now))
}
