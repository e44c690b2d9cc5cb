package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// diagnosis asks a route below /v1/sessions as the operator.
func diagnosis[T any](t *testing.T, n *testNode, path string) (answer T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(n.asOperator(t, http.MethodGet, "/v1/sessions"+path, "")), &answer))
	return answer
}

func verdictTexts(r report.Room) (texts []string) {
	for _, v := range r.Verdicts {
		texts = append(texts, string(v.Cause)+": "+v.Text)
	}
	return texts
}

// A node that fails with all clients of a room is named, although no other session has seen it fail.
func TestDiagnosisOfANodeThatFailsWithoutWitnesses(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "ap-south", "eu-west", "us-east")
		keeper, us := nodes[0], nodes[2]
		join(t, us, "r", "alice", personOptions{}).gets(t, join(t, us, "r", "bob", personOptions{}))
		time.Sleep(30 * time.Second)
		require.Empty(t, diagnosis[report.Room](t, keeper, "/report?room=r").Verdicts, "while the call goes on")
		require.Empty(t, diagnosis[report.List](t, keeper, "?bad=true").Sessions)
		require.NotContains(t, keeper.asOperator(t, http.MethodGet, "/v1/sessions/overview", ""), "node_failed")
		kill(t, us)
		time.Sleep(20 * time.Second)
		require.Equal(t, []string{"failed_node: Node us-east in us-east failed; alice and bob did not come back"}, verdictTexts(diagnosis[report.Room](t, keeper, "/report?room=r")))
		require.Len(t, diagnosis[report.List](t, keeper, "?bad=true").Sessions, 2)
		require.Contains(t, keeper.asOperator(t, http.MethodGet, "/v1/sessions/overview", ""), `"node_failed":2`)
	})
}

// Time without media is not good time, however the session ends.
func TestDiagnosisOfMediaThatNeverConnects(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		join(t, n, "r", "alice", personOptions{})
		n.joinBare(t, defaultApplication.tokenFor(t, "r", "bob"))
		time.Sleep(12 * time.Second)
		_, err := defaultApplication.roomService(n).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "r"})
		require.NoError(t, err)
		time.Sleep(5 * time.Second)

		require.Equal(t, []string{"connection: bob's media never connected"}, verdictTexts(diagnosis[report.Room](t, n, "/report?room=r")))
		bob := diagnosis[report.List](t, n, "?user=bob").Sessions[0]
		require.Equal(t, [2]float64{1, 1}, [2]float64{bob.MOS, bob.BadShare})
		require.Contains(t, n.asOperator(t, http.MethodGet, "/v1/sessions/overview", ""), `"never_connected":1`)
	})
}

// A refused join is a session with the reason. A flood of them leaves few.
func TestDiagnosisOfRefusedJoins(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop := n.newApplication(t, "shop", `"limits":{"participants":1}`)
		shop.join(t, n, "r", "alice", personOptions{})
		refuse := func(who string) {
			_, res, _ := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&access_token="+shop.tokenFor(t, "r", mesh.Identity(who)), nil)
			require.Equal(t, http.StatusTooManyRequests, res.StatusCode)
			time.Sleep(20 * time.Millisecond)
		}
		for range 3 {
			refuse("carol")
		}
		time.Sleep(12 * time.Second)
		carol := diagnosis[report.List](t, n, "?project=shop&user=carol").Sessions
		require.Len(t, carol, 1)
		require.EqualValues(t, "refused", carol[0].Reason)
		texts := verdictTexts(diagnosis[report.Room](t, n, "/report?project=shop&room=r"))
		require.Len(t, texts, 1)
		require.Contains(t, texts[0], "refused: carol was refused: project shop has reached its limit of participants, 1 at once (limits.participants)")

		for i := range 500 {
			refuse(fmt.Sprint("flood ", i))
		}
		time.Sleep(12 * time.Second)
		require.InDelta(t, 70, len(diagnosis[report.List](t, n, "?project=shop&limit=200").Sessions), 10)

		require.Zero(t, diagnosis[report.Overview](t, n, "/overview").Total.Now.Sessions)
		require.InDelta(t, 70, diagnosis[report.Overview](t, n, "/overview?project=-").Total.Now.Sessions, 10)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.http()+"/v1/sessions/overview?project=-", nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+shop.adminToken)
		res, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, http.StatusForbidden, res.StatusCode, "only the operator sees all projects")
	})
}

// A full node's refusal is kept too, unless the room would be pinned away from the database.
func TestDiagnosisOfAFullMesh(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, func(c *node.Config) { c.Limits.Participants = 1 }, "eu-west", "us-east")
		keeper, us := nodes[0], nodes[1]
		join(t, keeper, "one", "alice", personOptions{silent: true})
		join(t, us, "two", "bob", personOptions{silent: true})
		time.Sleep(5 * time.Second)
		for room, pin := range map[string]string{"free": "", "inside": "eu-west,us-east", "outside": "us-east"} {
			us.refusesJoin(t, pinnedToken(t, room, "carol", pin), http.StatusServiceUnavailable)
		}
		time.Sleep(5 * time.Second)
		for _, room := range []string{"free", "inside"} {
			require.Equal(t, []string{"refused: carol was refused: this node is full (limits.participants): try again later"},
				verdictTexts(diagnosis[report.Room](t, keeper, "/report?room="+room)))
		}
		require.Len(t, diagnosis[report.List](t, keeper, "?user=carol").Sessions, 2)
	})
}

func TestDiagnosisOfACallThatMoves(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		require.Eventually(t, func() bool { return eu.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := us.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		joinWith(t, us, c.Token, "alice", personOptions{silent: true})
		for _, body := range []string{`{"device":"laptop","leg":"1"}`, `{"device":"phone","leg":"2","move":true}`} {
			joinWith(t, eu, eu.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", body).Token, "bob", personOptions{silent: true})
			time.Sleep(5 * time.Second)
		}
		bob := diagnosis[report.List](t, us, "?user=bob").Sessions
		require.Len(t, bob, 2)
		require.Equal(t, session.Replaced, bob[1].Reason)
	})
}

// A timeline says that it was the server which muted a participant, and that its project was suspended.
func TestDiagnosisSaysWhoDidIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startProjectMesh(t, nil, "us-east")[0]
		shop := n.newApplication(t, "shop")
		alice := shop.join(t, n, "r", "alice", personOptions{})
		id := alice.LocalParticipant.SID()
		time.Sleep(3 * time.Second)
		_, err := shop.roomService(n).MutePublishedTrack(t.Context(), &livekit.MuteRoomTrackRequest{
			Room: "r", Identity: "alice", TrackSid: alice.LocalParticipant.GetTrackPublication(livekit.TrackSource_MICROPHONE).SID(), Muted: true,
		})
		require.NoError(t, err)
		n.asOperator(t, http.MethodPatch, "/v1/projects/shop", `{"state":"suspended"}`)
		time.Sleep(5 * time.Second)
		got := diagnosis[struct{ Session session.Timeline }](t, n, "/"+id+"?project=shop").Session
		require.Subset(t, eventTexts(got), []string{"muted_by_server microphone", "muted microphone", "ended suspended"})
	})
}

// A partition is bad for as long as it lasts, although each side soon forgets the other's participants and then has good samples.
func TestDiagnosisOfAPartition(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "eu-west", "us-east")
		eu, us := nodes[0], nodes[1]
		join(t, eu, "r", "alice", personOptions{}).gets(t, join(t, us, "r", "bob", personOptions{}))
		time.Sleep(6 * time.Second)
		from := time.Now()
		us.cut(t, eu)
		time.Sleep(25 * time.Second)
		us.mend(t, eu)
		to := time.Now()
		time.Sleep(25 * time.Second)
		got := diagnosis[report.Room](t, eu, "/report?room=r")
		require.Len(t, got.Verdicts, 1, verdictTexts(got))
		require.EqualValues(t, "link", got.Verdicts[0].Cause)
		require.WithinDuration(t, from, got.Verdicts[0].From, 5*time.Second)
		require.WithinRange(t, got.Verdicts[0].To, to, to.Add(10*time.Second))
		require.Len(t, got.Sessions, 2)
		for _, s := range got.Sessions {
			require.InDelta(t, 30_000, s.Totals.BadMs, 10_000, s.Identity)
		}
	})
}

// A session is found even if its node fails in its first seconds.
func TestDiagnosisOfANodeThatFailsEarly(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "ap-south", "eu-west", "us-east")
		join(t, nodes[2], "r", "alice", personOptions{})
		time.Sleep(3 * time.Second)
		kill(t, nodes[2])
		time.Sleep(20 * time.Second)
		require.Equal(t, []string{"failed_node: Node us-east in us-east failed; alice did not come back"}, verdictTexts(diagnosis[report.Room](t, nodes[0], "/report?room=r")))
	})
}

// A node that is back at once has still failed, and that failure is no outage of those who join it later.
func TestDiagnosisOfANodeThatRestarts(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, nil, "ap-south", "eu-west", "us-east")
		keeper, us := nodes[0], nodes[2]
		join(t, us, "r", "alice", personOptions{silent: true})
		time.Sleep(3 * time.Second)
		kill(t, us)
		us = runNode(t, us.cfg)
		time.Sleep(10 * time.Second)
		join(t, us, "r", "alice", personOptions{silent: true})
		join(t, keeper, "later", "carol", personOptions{silent: true})
		join(t, us, "later", "bob", personOptions{silent: true})
		time.Sleep(3 * time.Second)
		join(t, keeper, "later", "bob", personOptions{silent: true})
		time.Sleep(15 * time.Second)
		got := verdictTexts(diagnosis[report.Room](t, keeper, "/report?room=r"))
		require.Len(t, got, 1)
		require.Contains(t, got[0], "failed_node: Node us-east in us-east failed; alice had no media for up to")
		require.Empty(t, verdictTexts(diagnosis[report.Room](t, keeper, "/report?room=later")))
	})
}
