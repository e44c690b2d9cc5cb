package test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A camera and a microphone have about 140 kbit/s, so a ceiling of 64 leaves only audio. Go's SDK ignores REMB.
func TestBitrateCeilings(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		shop := us.newApplication(t, "shop")
		alice := shop.join(t, us, "stage", "alice", personOptions{})
		bob, carol := shop.join(t, us, "stage", "bob", personOptions{silent: true}), shop.join(t, eu, "stage", "carol", personOptions{silent: true})
		expect := func(why string, bobSees, carolSees bool) {
			t.Helper()
			time.Sleep(8 * time.Second)
			for _, p := range []*person{bob, carol} {
				p.counter("alice", "video").Store(0)
				p.counter("alice", "audio").Store(0)
			}
			time.Sleep(5 * time.Second)
			for p, sees := range map[*person]bool{bob: bobSees, carol: carolSees} {
				require.Greater(t, p.counter("alice", "audio").Load(), int64(240), "%s: %s", why, p.name)
				if frames := p.counter("alice", "video").Load(); sees {
					require.Greater(t, frames, int64(90), "%s: %s", why, p.name)
				} else {
					require.Zero(t, frames, "%s: %s", why, p.name)
				}
				require.False(t, p.warned.Load(), "%s: %s is warned of a weak network", why, p.name)
			}
		}
		tag := func(key, kbit string) error {
			_, err := shop.roomService(eu).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "stage", Tags: map[string]string{key: kbit}})
			return err
		}
		expect("at first", true, true)

		carol.LocalParticipant.SetAttributes(map[string]string{mesh.CeilingAttribute: "64"})
		expect("a data saver needs no grant", true, false)
		carol.LocalParticipant.SetAttributes(map[string]string{mesh.CeilingAttribute: "", "role": "host"})
		carol.LocalParticipant.SetAttributes(map[string]string{mesh.CeilingAttribute: "1"})
		expect("other attributes do, and a ceiling below audio is refused", true, false)
		carol.LocalParticipant.SetAttributes(map[string]string{mesh.CeilingAttribute: "5000"})

		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"limits":{"subscriber_kbit":64}}`)
		expect("nobody lifts the project's ceiling", false, false)
		us.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"limits":{"subscriber_kbit":500}}`)
		expect("under a higher one", true, true)

		require.ErrorContains(t, tag(mesh.PublisherCeilingTag, "20"), "which audio needs")
		require.NoError(t, tag(mesh.PublisherCeilingTag, "64"))
		expect("a publisher ignores the room's ceiling", false, false)
		require.Contains(t, us.asOperator(t, http.MethodGet, "/debug/rooms/stage?project=shop", ""), `"publisher_kbit":64`)
		require.NoError(t, tag(mesh.PublisherCeilingTag, "0"))
		expect("without it", true, true)

		has := func(p *person, kind session.EventKind, detail string) report.Detail {
			var timeline report.Detail
			require.NoError(t, json.Unmarshal([]byte(us.asOperator(t, http.MethodGet, "/v1/sessions/"+p.LocalParticipant.SID()+"?project=shop", "")), &timeline))
			require.True(t, slices.ContainsFunc(timeline.Session.Events, func(e session.Event) bool { return e.Kind == kind && e.Detail == detail }), kind)
			return timeline
		}
		has(alice, session.OverCeiling, "")
		verdicts := has(carol, session.Paused, session.Ceiling).Verdicts
		require.NotEmpty(t, verdicts)
		for _, v := range verdicts {
			require.EqualValues(t, "limit", v.Cause, "nobody's connection is blamed for a ceiling: %s", v.Text)
		}
	})
}
