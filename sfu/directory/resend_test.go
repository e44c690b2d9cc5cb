package directory

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Reliable messages that were on their way when a stream broke are delivered once and in order.
func TestReliableDataSurvivesBrokenStreams(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		cc.join("carol")
		c.pass(2 * time.Second)
		const messages = 600
		for i := range messages {
			hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: fmt.Append(nil, i)})
			time.Sleep(5 * time.Millisecond)
			switch i % 200 {
			case 100:
				c.sever("b", "c")
			case 130:
				c.heal()
			}
		}
		c.pass(5 * time.Second)
		synctest.Wait()
		for _, n := range []*node{a, cc} {
			var got, want []string
			for _, m := range n.data {
				got = append(got, string(m.Payload))
			}
			for i := range messages {
				want = append(want, fmt.Sprint(i))
			}
			require.Equal(t, want, got, n.id)
		}
	})
}

// While a peer is unreachable, a room that sends too much loses some of its messages, which are counted. Other rooms lose nothing.
func TestRoomsDoNotCrowdOutEachOther(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		c.Delay(fastPath)
		a, b := c.nodes["a"], c.nodes["b"]
		in := func(n *node, room mesh.RoomName, id string) *Handle {
			h, _ := n.Open(t.Context(), room, mesh.Room{})
			h.Put(n.participant(id, 1))
			return h
		}
		files, chat := in(a, "files", "alice"), in(a, "chat", "ann")
		c.pass(time.Second)
		in(b, "files", "bob")
		in(b, "chat", "ben")
		c.pass(time.Second)
		c.sever("a", "b")
		const messages = 50
		oneMessage := 0 // bytes in the queue
		for i := range messages {
			files.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Payload: append(make([]byte, 1<<20-100), fmt.Sprintf("%03d", i)...)})
			chat.Data(mesh.DataMessage{Sender: "ann", Reliable: true, Payload: fmt.Appendf(nil, "%03d", i)})
			if i == 0 {
				oneMessage = chat.DataBehind("b")
			}
		}
		require.Greater(t, files.DataBehind("b"), 4<<20)
		require.Equal(t, messages*oneMessage, chat.DataBehind("b"))
		c.heal()
		c.pass(3 * time.Second)
		require.Zero(t, files.DataBehind("b"))
		got := map[mesh.ParticipantID][]string{}
		for _, m := range b.data {
			got[m.Sender] = append(got[m.Sender], string(m.Payload[len(m.Payload)-3:]))
		}
		var all []string
		for i := range messages {
			all = append(all, fmt.Sprintf("%03d", i))
		}
		require.Equal(t, all, got["ann"])
		require.Equal(t, all[:len(got["alice"])], got["alice"])
		require.Equal(t, []Gap{{}}, b.gaps, "one notice, for everybody in that room")
		require.EqualValues(t, messages-len(got["alice"]), testutil.ToFloat64(a.metrics.dropped.WithLabelValues(dropRoomFull)))
	})
}

// A new process numbers its messages from the beginning, however long its node was away.
func TestReliableDataOfARestartedNode(t *testing.T) {
	for _, away := range []time.Duration{0, time.Hour + time.Minute} {
		withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
			a := c.nodes["a"]
			a.join("alice")
			c.pass(time.Minute)
			c.nodes["b"].join("bob").Data(mesh.DataMessage{Sender: "bob", Reliable: true})
			c.pass(time.Second)
			require.Len(t, a.data, 1)
			c.kill("b")
			c.Unlist("b")
			c.pass(away)
			c.start("b").join("ben").Data(mesh.DataMessage{Sender: "ben", Reliable: true})
			c.pass(5 * time.Second)
			require.Len(t, a.data, 2, "after %v", away)
		})
	}
}
