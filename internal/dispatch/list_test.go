package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/agent"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestListKeepsLatestJobs(t *testing.T) {
	now := time.Unix(1_800_000_000, 0).UTC()
	d := New("helper", now)
	for i := range maxJobs + 10 {
		at := now.Add(time.Duration(i) * time.Second)
		d.Jobs = append(d.Jobs, Job{ID: mesh.NewID("AJ_"), Started: at, Ended: at})
	}
	d.Jobs[0].Ended = time.Time{} // still going on
	text, err := List{Dispatches: []Dispatch{d}}.Text()
	require.NoError(t, err)
	l := Parse(text)
	require.True(t, l.Forgotten)
	kept := l.Dispatches[0].Jobs
	require.Len(t, kept, maxJobs)
	require.Equal(t, d.Jobs[0], kept[0])
	require.Equal(t, d.Jobs[11:], kept[1:])
}

func TestListLimits(t *testing.T) {
	_, err := List{Dispatches: make([]Dispatch, MaxDispatches+1)}.Text()
	require.ErrorIs(t, err, ErrTooMuch)
	_, err = List{Dispatches: []Dispatch{{Metadata: strings.Repeat("m", MaxBytes)}}}.Text()
	require.ErrorIs(t, err, ErrTooMuch)
	require.Zero(t, Parse("{"))
	require.Zero(t, Parse(`{"closed":true}`), "without a version")

	l, err := Closed([]*livekit.RoomAgentDispatch{{AgentName: "a", Metadata: "m", RestartPolicy: livekit.JobRestartPolicy_JRP_NEVER}}, time.Now())
	require.NoError(t, err)
	require.True(t, l.Closed && l.Dispatches[0].Once)
	_, err = Closed([]*livekit.RoomAgentDispatch{{Deployment: "a b"}}, time.Now())
	require.Error(t, err)
}

// FuzzParse reads lists from other nodes. What was read can be written again, and is then the same.
func FuzzParse(f *testing.F) {
	for _, s := range []string{"", "{}", `{"v":1,"closed":true}`, `{"v":1,"dispatches":[{"id":"AD_1","jobs":[{"id":"AJ_1","started":"2026-12-24T22:00:00Z"}]}]}`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		text, err := Parse(s).Text()
		if err != nil {
			return
		}
		again, err := Parse(text).Text()
		require.NoError(t, err)
		require.Equal(t, text, again)
	})
}

func TestDeploymentNamesAreLiveKits(t *testing.T) {
	names := []string{"", "é\u00a0", strings.Repeat("a", 64), strings.Repeat("a", 65), strings.Repeat("é", 33)}
	for b := range 256 {
		names = append(names, string([]byte{'a', byte(b)}))
	}
	for _, name := range names {
		require.Equal(t, agent.ValidateDeployment(name) == nil, checkDeployment(name) == nil, "%q", name)
	}
}
