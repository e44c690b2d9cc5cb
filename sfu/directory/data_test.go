package directory

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The first message of a new participant arrives directly from its node, and may precede the record, which the owner forwards. A reply sent before
// the record arrives is delivered.
func TestReplyBeforeRecordArrives(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		cc.join("carol")
		c.pass(time.Second)
		require.Equal(t, []mesh.NodeID{"c"}, c.owners())
		ha, hb := a.join("alice"), b.join("bob")
		c.pass(time.Second)
		hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: []byte("hello")}) // the nodes are connected already
		c.pass(time.Second)
		require.Len(t, a.data, 1)

		hb.Put(b.participant("ned", 1))
		hb.Data(mesh.DataMessage{Sender: "ned", Reliable: true, Destinations: []mesh.Identity{"alice"}, Payload: []byte("request")})
		for range 1000 {
			if c.pass(time.Millisecond); len(a.data) == 2 {
				break
			}
		}
		require.Len(t, a.data, 2)
		require.NotContains(t, a.roster, mesh.ParticipantID("ned"), "the record arrives later")
		for _, text := range []string{"ack", "response"} {
			ha.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Destinations: []mesh.Identity{"ned"}, Payload: []byte(text)})
		}
		ha.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Destinations: []mesh.Identity{"nobody"}})
		c.pass(time.Second)
		var got []string
		for _, m := range b.data {
			got = append(got, string(m.Payload))
		}
		require.Equal(t, []string{"ack", "response"}, got)
		c.pass(recordTimeout)
		require.EqualValues(t, 1, testutil.ToFloat64(a.metrics.dropped.WithLabelValues(dropUnknown)))
		require.Len(t, cc.data, 1)
	})
}

// A message to everybody that is sent before this node knows the others reaches them, once. One sent later is not repeated.
func TestFirstMessageReachesEverybody(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: []byte("hello")})
		hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: []byte("again")})
		c.pass(time.Second)
		require.Len(t, a.data, 2)
		require.Equal(t, "hello", string(a.data[0].Payload))
		cc.join("carol")
		c.pass(recordTimeout + time.Second)
		require.Len(t, a.data, 2)
		require.Empty(t, cc.data, "she came later")
	})
}

// A message to everybody also reaches a participant who joined at another node a moment before, whether this node is the owner or not.
func TestMessageReachesWhoHasJustJoined(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		ha, hb := a.join("alice"), b.join("bob")
		c.pass(time.Second)
		cc.join("carol")
		c.pass(10 * time.Millisecond)
		require.NotContains(t, a.roster, mesh.ParticipantID("carol"))
		ha.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Payload: []byte("from the owner or an edge")})
		hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: []byte("from the other one")})
		c.pass(time.Second)
		require.Len(t, cc.data, 2)
		require.Len(t, a.data, 1)
		require.Len(t, b.data, 1)
	})
}

// A participant whose record comes late gets the messages that have waited for it, and word of those that could not.
func TestGapOfUnknownDestination(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		h := a.join("alice")
		c.pass(time.Second)
		to := []mesh.Identity{"bob"}
		for range maxAwaiting + 10 {
			h.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Destinations: to})
		}
		b.join("bob")
		c.pass(time.Second)
		require.Len(t, b.data, maxAwaiting)
		require.Equal(t, []Gap{{Destinations: to}}, b.gaps)
	})
}
