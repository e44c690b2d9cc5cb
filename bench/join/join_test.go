package join

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const begin = 1_700_000_000_000

// told returns a person whose browser has reported events. Their times count from begin.
func told(name, place string, events ...event) *person {
	p := &person{name: name, place: place}
	for _, e := range events {
		e.At += begin
		p.browser.Add(e)
	}
	return p
}

func TestViewOf(t *testing.T) {
	ada := told("ada", home, event{Event: "connecting"}, event{Event: "picture", At: 1400, Who: "carl", Source: camera})
	carl := told("carl", away,
		event{Event: "connecting", At: 100}, event{Event: "connected", At: 250}, event{Event: "subscribed", At: 260, Who: "ada", Source: camera},
		event{Event: "picture", At: 300, Who: "ada", Source: camera}, event{Event: "publishing", At: 1000})

	v := viewOf(Late, ada, carl, "connecting", camera)
	require.InDelta(t, 200, *v.Picture, 0, "since connect() of the late joiner")
	require.InDelta(t, 150, *v.Connected, 0)
	require.InDelta(t, 160, *v.Subscribed, 0)
	require.True(t, v.Across)

	v = viewOf(Newcomer, carl, ada, "publishing", camera)
	require.InDelta(t, 400, *v.Picture, 0, "since publishTrack() of the newcomer")
	require.Nil(t, v.Published)
	require.Nil(t, viewOf(Late, ada, carl, "connecting", screen).Picture, "no picture of a screen came")
}

func TestWriteTable(t *testing.T) {
	ms := func(x float64) *float64 { return &x }
	turn := func(server string, pictures ...*float64) *Turn {
		turn := &Turn{Server: server, Round: 1, People: 2, Lines: 360, RTT: 100 * time.Millisecond}
		for _, p := range pictures {
			turn.Views = append(turn.Views, View{Situation: Late, Source: camera, Picture: p})
		}
		return turn
	}
	far := turn("meridian", ms(500))
	far.Views[0].Across, far.Starved = true, "another program ran"
	var b bytes.Buffer
	require.NoError(t, WriteTable(&b, []*Turn{turn("meridian", ms(300), ms(100), ms(200)), turn("peer", ms(400), nil, ms(500)), far}))
	require.Contains(t, b.String(), "| meridian / LiveKit |")
	require.Contains(t, b.String(), "| a late joiner | 200 / 500 | 300 / never | 300 / never | 3 / 3 |")
	require.Contains(t, b.String(), "| a late joiner, another region (100ms) | 500 / – | 500 / – | 500 / – | 1 / 0 |")
	require.Contains(t, b.String(), "meridian, round 1 with 2 participants and 100ms between regions was on a busy machine: another program ran.")

	weak := turn("meridian", ms(900))
	weak.People, weak.Lines, weak.Screen, weak.Views[0].Source = 3, 720, 1080, screen
	b.Reset()
	require.NoError(t, WriteTable(&b, []*Turn{weak}))
	require.Contains(t, b.String(), "| a late joiner, 3 participants, screen of 1080 lines, cameras of 720 lines | 900 |")
}

func TestConfig(t *testing.T) {
	good := DefaultConfig()
	good.Joiner, good.Key, good.Secret = []string{"browser"}, "key", "secret"
	require.NoError(t, good.Validate())
	require.ErrorContains(t, DefaultConfig().Validate(), "no command for browsers")
	bad := good
	bad.People, bad.Meetings, bad.RTT, bad.Lines, bad.Screen, bad.Stay, bad.Nice = 4, 0, -1, 100, 2160, time.Hour, 20
	for _, what := range []string{"people", "meetings", "rtt", "lines", "screen", "stay", "nice"} {
		require.ErrorContains(t, bad.Validate(), what)
	}
}
