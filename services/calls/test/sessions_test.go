package test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// timelineOf returns a session that begins now, with a sample in each of two blocks.
func timelineOf(person string) session.Part {
	now := time.Now()
	log := session.NewLog(session.Leg{Who: session.Who{Session: mesh.ParticipantID(mesh.NewID("PA_")), Room: "standup", Identity: mesh.Identity(person)}, Began: now})
	log.Sample(session.Sample{At: now.Add(5 * time.Second), SpanMs: 5000, RTTMs: 41})
	log.Sample(session.Sample{At: now.Add(session.BlockSpan), SpanMs: 5000, RTTMs: 42})
	log.End(now.Add(session.BlockSpan), session.Left)
	p, _ := log.Pending()
	return p
}

func (n *node) write(parts ...session.Part) error {
	_, err := n.db.Timelines(n.cluster.t.Context(), &session.Request{Write: parts})
	return err
}

// visitors returns the identities of all timelines.
func (n *node) visitors() (all []string) {
	found, err := n.db.Timelines(n.cluster.t.Context(), &session.Request{Find: &session.Query{Limit: session.MaxLegs}})
	require.NoError(n.cluster.t, err)
	for _, p := range found.Parts {
		all = append(all, string(p.Identity))
	}
	return all
}

// roomsOnly returns a mesh that has never needed its database. Node a has a timeline of bob.
func roomsOnly(t *testing.T) *cluster {
	m := startCluster(t, nil)
	time.Sleep(time.Second)
	require.Empty(t, m.c.visitors())
	require.True(t, m.c.db.Unplaced(), "reading founds no database")
	require.NoError(t, m.c.write(timelineOf("bob")))
	time.Sleep(time.Second)
	return m
}

func TestProjectsTimelinesAreDeleted(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, eve := roomsOnly(t), timelineOf("eve")
		eve.Room = mesh.Project("shop").Room("standup")
		require.NoError(t, m.c.write(eve))
		for _, want := range []int{1, 0} {
			got, err := m.c.db.Timelines(t.Context(),
				&session.Request{Project: "shop", Find: &session.Query{Limit: 9}, Delete: true})
			require.NoError(t, err)
			require.Len(t, got.Parts, want)
		}
		require.Equal(t, []string{"bob"}, m.c.visitors())
	})
}

func TestFailingTimelinesLeaveTheDatabaseAvailable(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		for _, n := range m.all() {
			_, err := n.db.Timelines(t.Context(), &session.Request{Find: new(session.Query)})
			require.ErrorContains(t, err, "limit")
			require.Empty(t, n.Database().Problem)
		}
		time.Sleep(time.Minute)
		m.a.kill()
		require.ErrorContains(t, m.b.write(timelineOf("bob")), "node a")
		require.Empty(t, m.b.Database().Problem)
	})
}

func TestTimelinesGoToNoNodeOutsideTheirPin(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := roomsOnly(t)
		_, err := m.b.db.Timelines(t.Context(),
			&session.Request{Write: []session.Part{timelineOf("carol")}, Pins: []mesh.Pin{"elsewhere"}})
		require.ErrorContains(t, err, "outside the regions of a pinned room")
		has, err := m.b.HasSessions(t.Context(), "carol")
		require.NoError(t, err)
		require.False(t, has)
	})
}

func TestTimelinesAreExportedAndErased(t *testing.T) {
	type export struct {
		User     map[string]any
		Sessions []session.Timeline
	}
	testbubble.Run(t, func(t *testing.T) {
		m := roomsOnly(t)
		var many []session.Part
		for i := range session.MaxLegs + 1 {
			many = append(many, timelineOf(fmt.Sprint("alice#", i)))
			many[i].User = "alice"
		}
		require.NoError(t, m.b.write(many...))
		backend := m.b.as("")

		bob := decode[export](t, backend.ok("GET", "/v1/users/bob/export", "").text)
		require.Equal(t, map[string]any{"id": "bob"}, bob.User, "bob has only joined a room")
		require.Len(t, bob.Sessions, 1)
		got := bob.Sessions[0]
		require.Equal(t, []any{"standup", 41, 42, session.Ended}, []any{got.Room, got.Samples[0].RTTMs, got.Samples[1].RTTMs, got.Events[0].Kind})
		m.c.as("alice").ok("PUT", "/v1/users/me", "")
		require.Len(t, decode[export](t, m.c.as("alice").ok("GET", "/v1/users/me/export", "").text).Sessions, len(many))

		receipt := decode[calls.Erasure](t, backend.ok("DELETE", "/v1/users/alice", "").text)
		require.Equal(t, []int{len(many), 2 * len(many)}, []int{receipt.Erased.Timelines, receipt.Erased.TimelineBlocks})
		require.Equal(t, []string{"bob"}, m.c.visitors())
		require.Equal(t, 1, decode[calls.Erasure](t, backend.ok("DELETE", "/v1/users/bob", "").text).Erased.Timelines)
		backend.refused(404, "no_user", "GET", "/v1/users/bob/export", "")

		// No user can have these identities.
		for _, identity := range []string{"a\tb", "a\x00b", "\x1fdefault/c", strings.Repeat("é", mesh.MaxNameLength/2)} {
			require.NoError(t, m.b.write(timelineOf(identity)))
			path := "/v1/users/" + url.PathEscape(identity)
			require.Len(t, decode[export](t, backend.ok("GET", path+"/export", "").text).Sessions, 1)
			require.Equal(t, 1, decode[calls.Erasure](t, backend.ok("DELETE", path, "").text).Erased.Timelines)
			require.Empty(t, m.c.visitors())
		}
	})
}
