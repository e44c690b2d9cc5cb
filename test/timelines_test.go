package test

import (
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"
	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// storedTimelines returns the stored sessions of a room by their identities, with samples and events.
func (n *testNode) storedTimelines(t *testing.T, room string) map[mesh.Identity]report.Measured {
	t.Helper()
	var list report.List
	n.get(t, "/v1/sessions?room="+room, &list)
	all := map[mesh.Identity]report.Measured{}
	for _, s := range list.Sessions {
		var detail report.Detail
		n.get(t, "/v1/sessions/"+string(s.Session), &detail)
		all[s.Identity] = detail.Session
	}
	return all
}

func TestTimelinesOutlastAnAbsentKeeperButNoErasure(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		confine := func(c *node.Config) { c.Calls.DatabaseNode = "ap-south" }
		nodes := startMeshWith(t, confine, "us-east", "eu-west", "ap-south")
		us, eu, keeper := nodes[0], nodes[1], nodes[2]
		alice, bob := join(t, us, "standup", "alice", personOptions{}), join(t, eu, "standup", "bob", personOptions{silent: true})
		carol := join(t, eu, "standup", "carol", personOptions{silent: true})
		carol.gets(t, alice)

		step(t, "a session that has ended is found from another node", func(t *testing.T) {
			carol.Disconnect()
			time.Sleep(2 * time.Second)
			got := us.storedTimelines(t, "standup")["carol"]
			require.Equal(t, session.Left, got.Reason)
			require.Equal(t, mesh.Region("eu-west"), got.Stays[0].Region)
		})
		step(t, "media goes on without the keeper, and the timelines are whole afterwards", func(t *testing.T) {
			keeper.cut(t, us, eu)
			for until := time.Now().Add(25 * time.Second); time.Now().Before(until); {
				bob.gets(t, alice)
			}
			bob.Disconnect()
			time.Sleep(2 * time.Second)
			require.Positive(t, eu.metric(t, "meridian_timeline_waiting_bytes"))
			keeper.mend(t, us, eu)
			require.Eventually(t, func() bool {
				return eu.metric(t, "meridian_timeline_waiting_bytes")+us.metric(t, "meridian_timeline_waiting_bytes") == 0 && len(keeper.gossip.Members()) == 3
			}, patience(t), 100*time.Millisecond)

			got := us.storedTimelines(t, "standup")
			require.Empty(t, got["alice"].Reason)
			require.Equal(t, session.Left, got["bob"].Reason)
			require.Greater(t, got["bob"].Totals.MeasuredMs, int64(20_000))
			for _, who := range []mesh.Identity{"alice", "bob"} {
				samples := got[who].Samples
				require.NotEmpty(t, samples, who)
				require.WithinDuration(t, got[who].Began, samples[0].From(), 5*time.Second, who)
				require.WithinDuration(t, got[who].Until, samples[len(samples)-1].At, 5*time.Second, who)
				for i := range samples[1:] {
					require.WithinDuration(t, samples[i].At, samples[i+1].From(), 200*time.Millisecond, "%s has a gap", who)
				}
			}
			require.Zero(t, eu.metric(t, "meridian_timeline_blocks_dropped_total")+us.metric(t, "meridian_timeline_blocks_dropped_total"))
		})
		step(t, "an erasure leaves nothing, also of a session that goes on", func(t *testing.T) {
			for _, user := range []string{"alice", "bob"} {
				status, receipt := eu.askWith(t, http.MethodDelete, "/v1/users/"+user, userToken(t, user))
				require.Equal(t, http.StatusOK, status, receipt)
				require.Contains(t, receipt, `"nodes_not_reached":[]`)
			}
			alice.Disconnect()
			time.Sleep(3 * time.Second)
			got := eu.storedTimelines(t, "standup")
			require.Len(t, got, 1)
			require.Contains(t, got, mesh.Identity("carol"))
		})
	})
}

func TestTimelineOfAUserOutsideCallsIsExportedAndErased(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		jwt, err := token.Mint(testKey, testSecret, token.Claims{
			Identity: "tablet", User: "alice", Grant: token.Grant{RoomJoin: true, Room: "standup"},
		}, time.Hour, time.Now())
		require.NoError(t, err)
		joinWith(t, n, jwt, "tablet", personOptions{silent: true}).Disconnect()
		time.Sleep(3 * time.Second)
		require.Equal(t, "alice", n.storedTimelines(t, "standup")["tablet"].User)

		status, export := n.askWith(t, http.MethodGet, "/v1/users/alice/export", userToken(t, "alice"))
		require.Equal(t, http.StatusOK, status, export)
		require.Contains(t, export, `"room":"standup","identity":"tablet"`)
		status, receipt := n.askWith(t, http.MethodDelete, "/v1/users/alice", userToken(t, "alice"))
		require.Equal(t, http.StatusOK, status, receipt)
		require.Empty(t, n.storedTimelines(t, "standup"))
	})
}

// logReceiver is an OpenTelemetry collector. It keeps each record as "room identity: name".
type logReceiver struct {
	mu      sync.Mutex
	records []string
}

func (o *logReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request collector.ExportLogsServiceRequest
	if body, err := io.ReadAll(r.Body); err != nil || proto.Unmarshal(body, &request) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, record := range request.GetResourceLogs()[0].GetScopeLogs()[0].GetLogRecords() {
		texts := map[string]string{}
		for _, a := range record.GetAttributes() {
			texts[a.GetKey()] = a.GetValue().GetStringValue()
		}
		o.records = append(o.records, texts["room"]+" "+texts["identity"]+": "+record.GetEventName())
	}
}

func (o *logReceiver) seen() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.records)
}

// The collector stands where the operator has put it, so it gets all rooms.
func TestTimelinesOfAPinnedRoomAreStoredOnlyInItsRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		receiver := new(logReceiver)
		server := testbubble.Serve(t, receiver)
		nodes := startMeshWith(t, func(c *node.Config) { c.Sessions.URL = server.URL + "/v1/logs" }, "us-east", "eu-west")
		us, keeper := nodes[0], nodes[1]
		alice := joinWith(t, us, pinnedToken(t, "home", "alice", "us-east"), "alice", personOptions{})
		bob := joinWith(t, us, pinnedToken(t, "both", "bob", "eu-west,us-east"), "bob", personOptions{silent: true})
		time.Sleep(12 * time.Second)
		alice.Disconnect()
		bob.Disconnect()
		time.Sleep(2 * time.Second)

		require.Empty(t, keeper.storedTimelines(t, "home"))
		require.Positive(t, us.metric(t, `meridian_timeline_blocks_dropped_total{reason="pinned",to="database"}`))
		require.Equal(t, session.Left, keeper.storedTimelines(t, "both")["bob"].Reason)
		require.Subset(t, receiver.seen(), []string{
			"home alice: meridian.session.event", "home alice: meridian.session.sample", "home alice: meridian.session.leg", "both bob: meridian.session.leg",
		})
	})
}

func TestNodeThatStopsWritesItsTimelines(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.DrainDeadline = 0 }, "eu-west", "us-east")
		keeper, us := nodes[0], nodes[1]
		join(t, us, "standup", "alice", personOptions{silent: true})
		us.stop()
		got := keeper.storedTimelines(t, "standup")
		require.Contains(t, got, mesh.Identity("alice"))
		require.Equal(t, us.cfg.ID, got["alice"].Stays[0].Node)
		require.Equal(t, session.NodeStopped, got["alice"].Stays[0].Reason)
	})
}

func TestMeshThatStopsAtOnceKeepsItsTimelines(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "ap-south", "eu-west", "us-east")
		join(t, nodes[1], "standup", "alice", personOptions{silent: true})
		join(t, nodes[2], "standup", "bob", personOptions{silent: true})
		time.Sleep(8 * time.Second)
		stoppedAt := time.Now()
		var stopping sync.WaitGroup
		for _, n := range nodes {
			stopping.Go(n.stop)
			time.Sleep(200 * time.Millisecond)
		}
		stopping.Wait()
		for i, n := range nodes {
			nodes[i] = runNode(t, n.cfg)
		}
		time.Sleep(15 * time.Second)
		got := nodes[0].storedTimelines(t, "standup")
		require.Len(t, got, 2)
		for who, s := range got {
			require.NotEmpty(t, s.Reason, who)
			require.True(t, s.Until.After(stoppedAt), who)
		}
	})
}

func TestWHIPAndWHEPClientsHaveTimelines(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		camera, viewer := newHTTPPeer(t, "stage", "camera"), newHTTPPeer(t, "stage", "viewer")
		camera.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
		camera.open(t, n, "/whip/v1")
		_, err := viewer.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		require.NoError(t, err)
		viewer.open(t, n, "/whep/v1")
		time.Sleep(25 * time.Second)

		stored := n.storedTimelines(t, "stage")
		require.NotEmpty(t, stored["camera"].Samples)
		require.NotEmpty(t, stored["viewer"].Samples)
		require.Positive(t, stored["camera"].Samples[0].Up.Kbps)
		require.Positive(t, stored["viewer"].Samples[0].Down.Kbps)
	})
}
