package room

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A participant comes from another node and goes to a third one. The others are told nothing.
func TestTakeOverAndHandOver(t *testing.T) {
	r := New("r")
	may := mesh.Permission{CanSubscribe: true}
	alice := mesh.Participant{ID: "a", Identity: "alice", Node: "n2", Version: 5, State: mesh.StateActive, Permission: may, Sources: []mesh.Source{{ID: "A"}}}
	r.Attach(mesh.Participant{ID: "b", Identity: "bob", Node: "n1", State: mesh.StateActive, Permission: may, Sources: []mesh.Source{{ID: "B"}}}, Options{AutoSubscribe: true})
	r.Upsert(alice)
	require.Empty(t, r.TakeOver(alice, Options{}))
	require.True(t, r.IsLocal("a"))
	effects := r.Automatic("a", true)
	require.Len(t, effects, 1)
	require.IsType(t, Attach{}, effects[0])
	require.Equal(t, []Effect{FirstSubscriber{Publisher: "b", Source: "B"}}, r.Receives("a", "B"))
	require.Equal(t, []Effect{Detach{Subscriber: "a", Source: "B"}}, r.HandOver("a"))
	require.False(t, r.IsLocal("a"))
	require.Equal(t, []mesh.SourceID{"A"}, r.Subscriptions("b"), "bob still gets her")
	require.Empty(t, r.HandOver("a"))
}
