package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
)

// Whatever a client puts into its record, the request is refused, or the record goes on reaching other nodes.
func TestRecordReachesOtherNodesOrIsRefused(t *testing.T) {
	for name, x := range map[string]struct {
		do      func(alice *signalClient) error
		refusal string
		leaves  bool
	}{
		"long RID": {refusal: "rid", do: func(alice *signalClient) error {
			return alice.request(&livekit.SignalRequest{Message: &livekit.SignalRequest_AddTrack{
				AddTrack: &livekit.AddTrackRequest{
					Cid: "1", Type: livekit.TrackType_VIDEO, Layers: []*livekit.VideoLayer{{Rid: filler(300)}},
				},
			}}, func(m *livekit.SignalResponse) bool { return m.GetTrackPublished() != nil })
		}},
		"permission for tracks that have ended": {do: func(alice *signalClient) error {
			grant := &livekit.TrackPermission{ParticipantIdentity: "watcher"}
			for i := range 100 {
				grant.TrackSids = append(grant.TrackSids, fmt.Sprint("TR_", i))
			}
			return alice.permit(grant)
		}},
		"all parts together": {refusal: "record", leaves: true, do: func(alice *signalClient) error {
			require.NoError(alice.t, alice.update(&livekit.UpdateParticipantMetadata{Metadata: filler(512 << 10)}))
			attributes := map[string]string{}
			for i := range 13_000 {
				attributes[fmt.Sprintf("%04x", i)] = "x"
			}
			require.NoError(alice.t, alice.update(&livekit.UpdateParticipantMetadata{Attributes: attributes}))
			var grants []*livekit.TrackPermission
			for i := range 4000 {
				who := fmt.Sprint(i, filler(240))
				grants = append(grants, &livekit.TrackPermission{ParticipantIdentity: who, AllTracks: true})
			}
			return alice.permit(grants...)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				nodes := startMesh(t, "us-east", "eu-west")
				alice, watcher := joinSignal(t, nodes[0], "r", "alice").appear(), joinSignal(t, nodes[1], "r", "watcher")
				watcher.sees("alice", "anything", func(*livekit.ParticipantInfo) bool { return true })
				if err := x.do(alice); x.refusal == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, x.refusal)
				}
				if x.leaves {
					gone := func() bool { return watcher.people["alice"] == nil }
					require.NoError(t, watcher.await("alice has left", gone))
					return
				}
				require.NoError(t, alice.update(&livekit.UpdateParticipantMetadata{Name: "Alice"}))
				watcher.sees("alice", "the new name", func(p *livekit.ParticipantInfo) bool { return p.Name == "Alice" })
			})
		})
	}
}

// permit says who may subscribe to the client's tracks, and returns the error with which the node disconnects it.
func (c *signalClient) permit(grants ...*livekit.TrackPermission) error {
	c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_SubscriptionPermission{
		SubscriptionPermission: &livekit.SubscriptionPermission{TrackPermissions: grants},
	}})
	end := time.Now().Add(time.Second)
	return c.await("a second", func() bool { return time.Now().After(end) })
}

// The records of a room are twice as large as the queue to a client, and the room's owner fails.
func TestLargeRecordsAfterFailover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		first := joinSignal(t, nodes[0], "r", "first")
		time.Sleep(time.Second)
		seesAll, err := fillRoom(t, nodes[1], "r", 16, 512<<10)
		require.NoError(t, err)
		seesAll(first)
		nodes[0].cut(t, nodes[1:]...)
		seesAll(first.resume(nodes[2]))
		for _, n := range nodes[1:] {
			seesAll(joinSignal(t, n, "r", string(n.cfg.ID)))
		}
	})
}

func TestJoinWithInvalidRecordIsRefused(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		claims := signalClaims("r", "alice")
		claims.Kind = filler(300)
		_, err := dialSignal(t, startMesh(t, "us-east")[0], signClaims(t, claims))
		require.ErrorContains(t, err, "status 400")
		require.ErrorContains(t, err, "kind")
	})
}
