package roster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func person(id string, node mesh.NodeID, joined int64) mesh.Participant {
	return mesh.Participant{ID: mesh.ParticipantID(id), Identity: mesh.Identity(id), Node: node, JoinedAt: time.Unix(joined, 0), State: mesh.StateActive}
}

func ids(list []mesh.Participant) (out []string) {
	for _, p := range list {
		out = append(out, string(p.ID))
	}
	return out
}

// A message goes to the nodes that have one of its destinations. Destinations without a record are returned.
func TestReach(t *testing.T) {
	r := New("a")
	r.Put(person("alice", "a", 1))
	r.Set("b", person("bob", "b", 2))
	r.Set("c", person("carol", "c", 3))
	for _, tc := range []struct {
		to      []mesh.Identity
		nodes   []mesh.NodeID
		unknown []mesh.Identity
	}{
		{nil, []mesh.NodeID{"b", "c"}, nil},
		{[]mesh.Identity{"bob"}, []mesh.NodeID{"b"}, nil},
		{[]mesh.Identity{"alice"}, nil, nil},
		{[]mesh.Identity{"carol", "dora"}, []mesh.NodeID{"c"}, []mesh.Identity{"dora"}},
	} {
		nodes, unknown := r.Reach(tc.to)
		require.ElementsMatch(t, tc.nodes, nodes, "%v", tc.to)
		require.Equal(t, tc.unknown, unknown, "%v", tc.to)
	}
	r.Delete("c", "carol")
	require.Equal(t, []mesh.NodeID{"b"}, r.RemoteNodes())
	require.Equal(t, []string{"bob"}, ids(r.Except("a")))
}

// The room's goroutine gets each changed participant once, in its latest state.
func TestTakeChanged(t *testing.T) {
	r := New("a")
	r.Put(person("alice", "a", 1))
	r.Put(person("bob", "a", 2))
	r.Remove("alice", 4)
	changed := r.TakeChanged()
	require.Equal(t, []string{"alice", "bob"}, ids(changed))
	require.Equal(t, mesh.StateDisconnected, changed[0].State)
	require.EqualValues(t, 4, changed[0].DisconnectReason)
	require.Empty(t, r.TakeChanged())
}
