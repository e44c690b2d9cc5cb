package test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// placed is a person whose machine is known.
type placed struct {
	*person
	id   string
	addr netip.Addr
}

// joinPlaced relies on the order in which machines get their addresses.
func joinPlaced(t *testing.T, n *testNode, name string, o personOptions) placed {
	addr := testbubble.NewHost(t).Addr().Next()
	p := join(t, n, "r", name, o)
	return placed{p, p.LocalParticipant.SID(), addr}
}

// storedTimeline waits until the nodes have stored what has happened, and returns a session.
func (n *testNode) storedTimeline(t *testing.T, id string, until time.Time) session.Timeline {
	t.Helper()
	time.Sleep(time.Until(until.Add(15 * time.Second)))
	var answer struct{ Session session.Timeline }
	n.get(t, "/v1/sessions/"+id+"?from="+until.Add(-time.Hour).UTC().Format(time.RFC3339)+"&to="+time.Now().UTC().Format(time.RFC3339), &answer)
	return answer.Session
}

// stretch is a part of a test's time.
type stretch struct{ from, to time.Time }

// lasts lets a fault last for a time.
func lasts(d time.Duration) stretch {
	from := time.Now()
	time.Sleep(d)
	return stretch{from, time.Now()}
}

// samples returns those that lie within the stretch, of which there has to be one.
func (s stretch) samples(t *testing.T, of session.Timeline) []session.Sample {
	t.Helper()
	within := slices.DeleteFunc(slices.Clone(of.Samples), func(x session.Sample) bool { return x.From().Before(s.from) || x.At.After(s.to) })
	require.NotEmpty(t, within, "%+v", of)
	return within
}

func eventsOf(of session.Timeline, kind session.EventKind) []session.Event {
	return slices.DeleteFunc(slices.Clone(of.Events), func(e session.Event) bool { return e.Kind != kind })
}

func eventTexts(of session.Timeline) (texts []string) {
	for _, e := range of.Events {
		texts = append(texts, string(e.Kind)+" "+e.Detail)
	}
	return texts
}

// A loss shows where it arises and nowhere else, and a silence is an outage.
func TestTimelinesPlaceEachFault(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu, net := nodes[0].cfg.Host.Addr(), nodes[1].cfg.Host.Addr(), testbubble.Switch(t)
		alice, bob := joinPlaced(t, nodes[0], "alice", personOptions{}), joinPlaced(t, nodes[1], "bob", personOptions{silent: true})
		lose := func(from, to netip.Addr) stretch {
			lossy := pionnet.Link
			lossy.Loss = 0.15
			require.NoError(t, net.Set(from, to, lossy))
			s := lasts(12 * time.Second)
			require.NoError(t, net.Set(from, to, pionnet.Link))
			time.Sleep(2 * time.Second)
			return s
		}
		bob.gets(t, alice.person)
		camera := alice.LocalParticipant.GetTrackPublication(livekit.TrackSource_CAMERA).(interface{ SetMuted(bool) })
		camera.SetMuted(true)
		time.Sleep(4 * time.Second)
		camera.SetMuted(false)
		time.Sleep(4 * time.Second)
		clean := lasts(12 * time.Second)
		upload, download, link := lose(alice.addr, us), lose(eu, bob.addr), lose(us, eu)
		net.Block(alice.addr, us)
		silence := lasts(4 * time.Second)
		net.Unblock(alice.addr, us)
		time.Sleep(4 * time.Second)
		net.Block(alice.addr, us)
		stall := lasts(1500 * time.Millisecond)
		net.Unblock(alice.addr, us)
		time.Sleep(4 * time.Second)
		alice.Disconnect()
		left := time.Now()

		a, b := nodes[0].storedTimeline(t, alice.id, left), nodes[0].storedTimeline(t, bob.id, left)
		require.Subset(t, eventTexts(a), []string{"joined ", "connected udp", "published microphone", "published camera", "muted camera", "unmuted camera", "ended left"})
		for _, s := range slices.Concat(stretch{to: clean.to}.samples(t, a), stretch{to: clean.to}.samples(t, b)) {
			require.Greater(t, s.MOS, 4.0, "%+v", s)
			require.Zero(t, s.Up.Loss+s.Down.Loss+s.Path.Loss+float64(s.Up.FrozenMs+s.Down.FrozenMs+s.Path.FrozenMs+s.Node.StallMs), "%+v", s)
		}
		for sent, s := range map[bool]session.Sample{true: clean.samples(t, a)[0], false: clean.samples(t, b)[0]} {
			d := s.Up
			if !sent {
				d = s.Down
				require.Equal(t, mesh.Region("us-east"), s.Path.From)
			}
			require.Equal(t, [3]int{int(session.High), int(session.High), 10}, [3]int{int(d.Layer), int(d.Wanted), d.FPS}, "%+v", s)
			require.InDelta(t, 130, d.Kbps, 20)
			require.Positive(t, s.RTTMs)
		}
		for where, during := range []stretch{upload, download, link} {
			sender, receiver := during.samples(t, a)[0], during.samples(t, b)[0]
			for i, loss := range []float64{sender.Up.Loss, receiver.Down.Loss, receiver.Path.Loss} {
				require.Equal(t, i == where, loss > 0.04, "fault %d, loss %d:\n%+v\n%+v", where, i, sender, receiver)
			}
		}
		outages := eventsOf(a, session.Outage)
		require.Len(t, outages, 1)
		require.WithinDuration(t, silence.from, outages[0].At, 300*time.Millisecond)
		require.WithinDuration(t, silence.to, outages[0].End(), 300*time.Millisecond)
		require.Empty(t, eventsOf(b, session.Outage))
		stalls := eventsOf(a, session.Stall)
		require.Len(t, stalls, 1)
		require.Equal(t, "uplink", stalls[0].Detail)
		require.WithinDuration(t, stall.to, stalls[0].End(), 300*time.Millisecond)
		frozen := 0
		for _, s := range (stretch{link.to.Add(-4 * time.Second), left.Add(time.Minute)}).samples(t, b) {
			frozen += s.Down.FrozenMs
			require.Zero(t, s.Path.FrozenMs, "the link was well")
		}
		require.GreaterOrEqual(t, frozen, 3500, "the picture stood still during the silence")
		require.LessOrEqual(t, frozen, int(left.Sub(link.to).Milliseconds()), "and at most until Alice left, since it needs a keyframe")
	})
}

// The clients of a failed node date its failure, and so do those who were in a room with them. Neither a drain nor a cut link is a failure.
func TestTimelinesOfMovesAndOfAFailedNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "ap-south", "eu-west", "us-east", "sa-east") // The first by name keeps the database.
		carol := joinPlaced(t, nodes[3], "carol", personOptions{silent: true})
		time.Sleep(time.Second) // Her node owns the room, so that the cut drops nobody.
		bob, alice := joinPlaced(t, nodes[1], "bob", personOptions{silent: true}), joinPlaced(t, nodes[2], "alice", personOptions{})
		dave := joinPlaced(t, nodes[2], "dave", personOptions{silent: true})
		bob.gets(t, alice.person)
		time.Sleep(6 * time.Second)
		nodes[1].cut(t, nodes[2])
		cut := lasts(12 * time.Second)
		nodes[1].mend(t, nodes[2])
		time.Sleep(3 * time.Second)

		nodes[2].cut(t, nodes[0], nodes[1], nodes[3])
		failed := time.Now()
		comeBack := func(p placed) (id string, at time.Time) {
			claims := token.Claims{Identity: mesh.Identity(p.name), Participant: mesh.ParticipantID(p.id), Node: nodes[2].cfg.ID}
			return joinWith(t, nodes[0], mintFor(t, "r", claims), p.name, personOptions{silent: true}).LocalParticipant.SID(), time.Now()
		}
		_, takenOver := comeBack(alice)
		time.Sleep(8 * time.Second)
		anew, joinedAnew := comeBack(dave)
		time.Sleep(5 * time.Second)
		nodes[3].askDrain(t, "POST", "/v1/drain?within=10s")
		require.Eventually(t, func() bool { return nodes[3].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
		time.Sleep(3 * time.Second)
		nodes[3].stop()

		end := time.Now()
		stored := func(id string) session.Timeline { return nodes[0].storedTimeline(t, id, end) }
		a, b, c, d := stored(alice.id), stored(bob.id), stored(carol.id), stored(anew)
		require.NotEmpty(t, cut.samples(t, b)[0].Path.Via, "%+v", b.Samples)
		for _, of := range []session.Timeline{a, b, d} {
			lost := eventsOf(of, session.NodeLost)
			require.Len(t, lost, 1, "%+v", of.Events)
			require.Equal(t, "us-east", lost[0].Detail)
			require.WithinDuration(t, failed, lost[0].At, time.Second)
		}
		for back, of := range map[time.Time]session.Timeline{takenOver: a, joinedAnew: d} {
			outages := eventsOf(of, session.Outage)
			require.Len(t, outages, 1, "%+v", of.Events)
			require.Equal(t, string(session.NodeLost), outages[0].Detail)
			require.WithinDuration(t, failed, outages[0].At, time.Second)
			require.WithinDuration(t, back, outages[0].End(), time.Second)
		}
		require.Contains(t, eventTexts(a), "moved us-east")
		require.NotEqual(t, dave.id, anew)
		require.Subset(t, eventTexts(c), []string{"ended moved", "moved sa-east"})
		require.Len(t, c.Stays, 2)
		require.Len(t, eventsOf(c, session.Joined), 1)
	})
}
