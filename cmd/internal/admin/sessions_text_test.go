package admin

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

var meetingBegan = time.Date(2026, 3, 1, 14, 0, 0, 0, time.UTC)

func TestRoomOnATimeAxis(t *testing.T) {
	second := func(n int) time.Time { return meetingBegan.Add(time.Duration(n) * time.Second) }
	person := func(id, name string, from, to int, events ...session.Event) report.Participant {
		timeline := session.Timeline{
			Who:   session.Who{Session: mesh.ParticipantID("PA_" + id), Identity: mesh.Identity(id), Name: name},
			Began: second(from), Until: second(to),
			Stays: []session.Stay{{Began: second(from), Until: second(to)}},
		}
		return report.Participant{Summary: report.Summary{Timeline: timeline, MOS: 4.2, BadShare: 0.05}, Events: events}
	}
	text := sessionText{zone: time.FixedZone("CET", 3600), node: "--url https://a.org"}
	text.report(&report.Room{
		Room: "stand up", Window: report.Window{From: second(0), To: second(600)},
		Sessions: []report.Participant{
			person("a", "Alice", -100, 700),
			person("b", "Bob", 60, 300),
			person("c", "王芳", 0, 600, session.Event{At: second(400), Kind: session.Outage, LastedMs: 2000}),
		},
		Verdicts: []verdict.Verdict{{From: second(130), To: second(160), Text: "Bob's upload lost 12 %\x1b[2J", Session: "PA_b", Affected: []mesh.ParticipantID{"PA_a", "PA_b"}}},
	}, "")
	require.Equal(t, `Room "stand up" from 2026-03-01 15:00:00 to 15:10:00 CET (UTC+01:00)

WHO        |15:00:00                     |15:05:00            15:10:00|  MOS   BAD    SESSION
Alice (a)  -------------!!!--------------------------------------------  4.20  5.0 %  PA_a
Bob (b)          -------###--------------                                4.20  5.0 %  PA_b
王芳 (c)   ----------------------------------------x-------------------  4.20  5.0 %  PA_c
- in the room   ! suffered   # the cause   x no connection   MOS and BAD are of the whole session

15:02:10 to 15:02:40: Bob's upload lost 12 %\x1b[2J
No diagnosis for the bad time of 王芳 (c).
`+whyNoVerdict+`

The samples around the longest bad stretch:
  meridian sessions show PA_b --from 2026-03-01T15:01:40+01:00 --to 2026-03-01T15:03:10+01:00 --url https://a.org
Other meetings in this room:
  meridian sessions --room 'stand up' --url https://a.org
`, text.text.String())
}

func TestBadTimeWithoutAVerdictIsNotDenied(t *testing.T) {
	show := func(badShare float64, shown time.Duration) string {
		d := report.Detail{Window: report.Window{From: meetingBegan, To: meetingBegan.Add(shown)}}
		d.Session.Identity, d.Session.Began, d.Session.Until = "alice", meetingBegan, meetingBegan.Add(time.Hour)
		d.Session.MOS, d.Session.BadShare = 3.8, badShare
		text := sessionText{zone: time.UTC}
		text.detail(&d)
		return text.text.String()
	}
	require.Contains(t, show(0, time.Hour), "No bad stretch was found.")
	bad := show(0.153, time.Hour)
	require.NotContains(t, bad, "No bad stretch")
	require.Contains(t, bad, "No diagnosis for the bad time of alice.\nMoments that are too short")
	require.NotContains(t, bad, "outside this period")
	require.Contains(t, show(0.153, time.Minute), "outside this period")
}

func TestSamplesAndEventsInOneTable(t *testing.T) {
	text := sessionText{zone: time.UTC}
	text.table(text.entries(&report.Measured{
		Participant: report.Participant{Events: []session.Event{
			{At: meetingBegan, Kind: session.Connected, Detail: "udp"},
			{At: meetingBegan.Add(5 * time.Second), Kind: session.Outage, Detail: "network_changed", LastedMs: 3200},
		}},
		Samples: []session.Sample{{
			At: meetingBegan.Add(5 * time.Second), MOS: 2.5, RTTMs: 31, Node: session.NodeLoad{CPU: 0.2},
			Up:   session.Direction{Loss: 0.12, Kbps: 40, JitterMs: 3},
			Down: session.Direction{Kbps: 300, Layer: session.Low, Wanted: session.High, FPS: 15, FrozenMs: 1200},
			Path: session.Path{From: "us-east", RTTMs: 80, Loss: 0.02},
		}},
	}))
	require.Equal(t, `TIME      MOS   RTT    UP LOSS  KBIT/S  JITTER  VIDEO  FROZEN  DOWN LOSS  KBIT/S  JITTER  VIDEO            FROZEN  CPU   STALL  PATH
14:00:00  * connected udp
14:00:05  2.50  31 ms  12.0 %   40      3 ms    -      -       0.0 %      300     -       low<high 15 fps  1.2 s   20 %  -      from us-east, 80 ms, lost 2.0 %, 0.0 % after repair
14:00:05  * outage network changed for 3.2 s
`, text.text.String())
}

func TestShellWords(t *testing.T) {
	bash := testneed.Program(t, "bash")
	for _, name := range []string{"plain", "two words", "it's", "$(echo x) `echo y` $HOME", "~", "*", "a\\", "#1", "{a,b}", "=ls", "王芳", "a\nb\x1b[2J7", "\xff", "--json"} {
		var text sessionText
		text.next("Next", shellWord(name))
		_, words, _ := strings.Cut(text.text.String(), "\n  meridian sessions ")
		require.Equal(t, 1, strings.Count(words, "\n"), "one line: %q", words)
		args, err := exec.Command(bash, "-c", `printf '%s\0' `+words).Output()
		require.NoError(t, err, words)
		require.Equal(t, name+"\x00", string(args))
	}
}
