//go:build long

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Three processes of the last release are replaced by this source's, one after the other: drain, stop, and start on the same data folder.
// Meanwhile a recorded meeting spans all nodes, users ring each other, and a backend takes webhooks.
//
// MERIDIAN_RELEASE_BIN names a built release, and MERIDIAN_TEST_LOGS a folder that keeps the logs of the nodes.
func TestUpgradeUnderRunningCalls(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	release, today := testneed.Release(t), testneed.Meridian(t)
	hooks := newHookLog(t)
	m := startProcesses(t, release, hooks.url, "us-east", "eu-west", "ap-south")
	meeting := &meeting{mesh: m, hooks: hooks, room: "meeting"}
	for i := range m.nodes {
		meeting.add(t, i)
	}
	meeting.check(t)
	recording := meeting.record(t)
	phones := startPhones(t, m)

	for i, n := range m.nodes {
		next := (i + 1) % len(m.nodes)
		stage := func(name string) {
			t.Logf("%s %s %s", time.Now().Format("15:04:05.000"), n.id, name)
			meeting.check(t)
			phones.awaitRings(t)
		}
		held := phones.hold(t, i, next)

		hooks.refusing.Store(true) // so that the node stops with events that wait
		meeting.visit(t, i)
		m.drain(t, n)
		stage("is drained")
		n.stop(t)
		hooks.refusing.Store(false)
		stage("is stopped")
		meeting.visit(t, next)
		held.answerOne(t)

		n.start(t, today)
		m.awaitWhole(t)
		phones.goHome(t, i)
		meeting.add(t, i)
		stage("is upgraded")
		held.finish(t)
		if next > i { // the next node still has the release
			meeting.sideRoom(t, i, next)
			meeting.sideRoom(t, next, i)
		}
	}

	t.Logf("the longest pause of anybody's sound: %s", meeting.longestPause())
	phones.finish(t, hooks)
	meeting.finishRecording(t, recording)
	meeting.finish(t)
	hooks.awaitOrder(t, recording, "egress_started", "egress_ended")

	t.Log("the database's leader is lost with its disk")
	host := m.awaitDatabase(t)
	host.lose(t)
	phones.requireStored(t)
}

// meeting is a room with people on all nodes.
type meeting struct {
	mesh   *processes
	hooks  *hookLog
	room   string
	people []*person
	visits []string // the events that visitors have caused, in order

	mu    sync.Mutex
	pause time.Duration // guarded by mu
}

// add lets somebody join at a node, who stays to the end.
func (m *meeting) add(t *testing.T, node int) {
	p := join(t, m.mesh.name(t, node), m.room, fmt.Sprint("person-", len(m.people)), personOptions{single: len(m.people)%2 == 1})
	for _, other := range m.people {
		m.timePauses(t, p, other)
		m.timePauses(t, other, p)
	}
	m.people = append(m.people, p)
}

// timePauses notes the longest time between two packets of a speaker at a listener.
func (m *meeting) timePauses(t *testing.T, listener, speaker *person) {
	packets, count, at := listener.counter(speaker.name, "audio"), int64(0), time.Now()
	repeat(t, 20*time.Millisecond, func() {
		if now := packets.Load(); now > count {
			m.mu.Lock()
			defer m.mu.Unlock()
			if count > 0 {
				m.pause = max(m.pause, time.Since(at))
			}
			count, at = now, time.Now()
		}
	})
}

func (m *meeting) longestPause() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pause.Round(10 * time.Millisecond)
}

// check waits until everybody gets new sound and pictures of everybody.
func (m *meeting) check(t *testing.T) {
	t.Helper()
	requireMedia(t, m.people...)
}

// requireMedia waits until each of the people has received new packets of sound and pictures from all others. Nobody may have been disconnected.
func requireMedia(t *testing.T, people ...*person) {
	t.Helper()
	before := map[string]int64{}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for _, p := range people {
			assert.Empty(c, p.left, "%s was disconnected", p.name)
			for _, from := range people {
				for kind, packets := range map[string]int64{"audio": 50, "video": 10} {
					what, now := fmt.Sprintf("%s of %s at %s", kind, from.name, p.name), p.counter(from.name, kind).Load()
					if _, ok := before[what]; !ok {
						before[what] = now
					}
					assert.True(c, from == p || now >= before[what]+packets, "no %s", what)
				}
			}
		}
	}, patience(t), 50*time.Millisecond)
}

// visit lets somebody join at a node and leave again. All nodes that are in service see both.
func (m *meeting) visit(t *testing.T, node int) {
	t.Helper()
	name := fmt.Sprint("visitor-", len(m.visits)/2)
	await := func(present bool) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			for i := range m.mesh.nodes {
				list, err := m.rooms(i).ListParticipants(t.Context(), &livekit.ListParticipantsRequest{Room: m.room})
				require.NoError(c, err)
				require.Equal(c, present, slices.ContainsFunc(list.Participants, func(p *livekit.ParticipantInfo) bool {
					return p.Identity == name && p.State == livekit.ParticipantInfo_ACTIVE
				}), "whether %s is listed at %s", name, m.mesh.pick(i).id)
			}
		}, patience(t), 100*time.Millisecond)
	}
	visitor := join(t, m.mesh.name(t, node), m.room, name, personOptions{silent: true})
	await(true)
	visitor.Disconnect()
	await(false)
	m.visits = append(m.visits, "participant_joined "+name, "participant_left "+name)
}

// sideRoom opens a further room at one node. A guest at another node exchanges media and data with the host, and is removed.
func (m *meeting) sideRoom(t *testing.T, owner, edge int) {
	t.Helper()
	room := fmt.Sprintf("side-%d-%d", owner, edge)
	_, err := m.rooms(owner).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: room, MaxParticipants: 2})
	require.NoError(t, err)
	host, guest := join(t, m.mesh.name(t, owner), room, "host", personOptions{}), join(t, m.mesh.name(t, edge), room, "guest", personOptions{})
	requireMedia(t, host, guest)
	for _, p := range []*person{host, guest} {
		require.NoError(t, p.LocalParticipant.PublishDataPacket(lksdk.UserData([]byte("hello")), lksdk.WithDataPublishReliable(true)))
	}
	require.Eventually(t, func() bool { return len(host.messages()) == 1 && len(guest.messages()) == 1 }, patience(t), 10*time.Millisecond, "data in %s", room)
	_, err = m.rooms(edge).RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: room, Identity: "guest"})
	require.NoError(t, err)
	m.hooks.awaitOrder(t, room, "participant_left guest")
	_, err = m.rooms(edge).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: room})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(host.left) == 1 && len(guest.left) == 1 }, patience(t), 10*time.Millisecond, "the end of %s", room)
	m.hooks.awaitOrder(t, room, "room_started", "participant_joined guest", "participant_left guest", "participant_left host", "room_finished")
}

func (m *meeting) rooms(node int) *lksdk.RoomServiceClient {
	return lksdk.NewRoomServiceClient(m.mesh.pick(node).url, testKey, testSecret)
}

func (m *meeting) egress(node int) *lksdk.EgressClient {
	return lksdk.NewEgressClient(m.mesh.pick(node).url, testKey, testSecret)
}

// record starts a recording of the sound, and returns its ID.
func (m *meeting) record(t *testing.T) string {
	info, err := m.egress(0).StartRoomCompositeEgress(t.Context(), &livekit.RoomCompositeEgressRequest{
		RoomName: m.room, AudioOnly: true, FileOutputs: []*livekit.EncodedFileOutput{{Filepath: "{room_name}.ogg"}},
	})
	require.NoError(t, err)
	m.awaitRecording(t, livekit.EgressStatus_EGRESS_ACTIVE)
	return info.EgressId
}

// awaitRecording waits until all nodes list one recording, which has the status.
func (m *meeting) awaitRecording(t *testing.T, status livekit.EgressStatus) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for i := range m.mesh.nodes {
			list, err := m.egress(i).ListEgress(t.Context(), &livekit.ListEgressRequest{RoomName: m.room})
			require.NoError(c, err)
			require.Len(c, list.Items, 1)
			require.Equal(c, status.String(), list.Items[0].Status.String(), list.Items[0].Error)
		}
	}, 3*patience(t), time.Second) // the composer gets only the processor time that nothing else wants
}

// finishRecording stops the recording. It has passed from node to node without a gap, and has everybody's sound.
func (m *meeting) finishRecording(t *testing.T, id string) {
	m.awaitRecording(t, livekit.EgressStatus_EGRESS_ACTIVE)
	_, err := m.egress(1).StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
	require.NoError(t, err)
	m.awaitRecording(t, livekit.EgressStatus_EGRESS_COMPLETE)
	require.FileExists(t, filepath.Join(m.mesh.recordings, m.room+".ogg"))

	legs, err := filepath.Glob(filepath.Join(m.mesh.recordings, id, "*", timeline.FileName))
	require.NoError(t, err)
	require.Greater(t, len(legs), 1, "the recording's first node was replaced")
	for i, name := range legs {
		file, err := os.Open(name)
		require.NoError(t, err)
		leg := filepath.Base(filepath.Dir(name))
		events, err := timeline.Read(leg, file)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		var recorded []string
		for _, e := range events {
			assert.NotEqual(t, timeline.Gap, e.Type, "%s: %+v", leg, e)
			if e.Type == timeline.File {
				recorded = append(recorded, e.Identity)
			}
		}
		expected := m.people[:len(m.mesh.nodes)] // these were there from the start
		if i == len(legs)-1 {
			expected = m.people
		}
		for _, p := range expected {
			assert.Contains(t, recorded, p.name, leg)
		}
	}
}

// finish ends the room. The backend has learned of every visit in order, and of nobody else's departure before the end.
func (m *meeting) finish(t *testing.T) {
	const last = "participant_joined visitor-last"
	visitor := join(t, m.mesh.name(t, 0), m.room, "visitor-last", personOptions{silent: true})
	m.hooks.awaitOrder(t, m.room, last)
	visitor.Disconnect()
	_, err := m.rooms(2).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: m.room})
	require.NoError(t, err)
	m.hooks.awaitOrder(t, m.room, slices.Concat([]string{"room_started"}, m.visits, []string{last, "room_finished"})...)
	for _, p := range m.people {
		m.hooks.awaitOrder(t, m.room, "room_started", "participant_joined "+p.name, last, "participant_left "+p.name, "room_finished")
	}
}
