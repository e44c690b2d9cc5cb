package room

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func publisherOf(id mesh.SourceID) mesh.Participant {
	return mesh.Participant{ID: mesh.ParticipantID(id), Identity: mesh.Identity(id), Node: "n2", Version: 1, State: mesh.StateActive, Sources: []mesh.Source{{ID: id}}}
}

// Subscriptions above the limit are reported once, and start in their order when others end.
func TestSubscriptionsAboveTheLimitWait(t *testing.T) {
	r := New("r")
	r.LimitSubscriptions(2)
	r.Attach(mesh.Participant{ID: "bob", Identity: "bob", Node: "n1", Permission: mesh.Permission{CanSubscribe: true}}, Options{AutoSubscribe: true})
	r.Upsert(publisherOf("A"))
	r.Upsert(publisherOf("B"))
	for _, id := range []mesh.SourceID{"F", "E", "D", "C"} {
		require.Contains(t, r.Upsert(publisherOf(id)), SubscriptionPostponed{To: "bob", Source: id})
	}
	require.Equal(t, []mesh.SourceID{"A", "B"}, r.Subscriptions("bob"))
	require.Empty(t, r.Subscribe("bob", []mesh.SourceID{"C"}, true))

	r.Remove("A", 0)
	require.Equal(t, []mesh.SourceID{"B", "F"}, r.Subscriptions("bob"))

	r.Remove("E", 0)
	r.Subscribe("bob", []mesh.SourceID{"D", "B"}, false)
	require.Equal(t, []mesh.SourceID{"C", "F"}, r.Subscriptions("bob"), "one source has ended, and one is no longer wanted")

	r.Upsert(publisherOf("G"))
	require.Equal(t, []Effect{Detach{Subscriber: "bob", Source: "C"}, Detach{Subscriber: "bob", Source: "F"}}, r.Remove("bob", 0))
}
