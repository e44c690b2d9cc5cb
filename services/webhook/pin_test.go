package webhook

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEventsOfAPinnedRoomStayInItsRegions(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		h.net.Regions = map[mesh.NodeID]mesh.Region{"a": "eu", "i": "eu"}
		h.startAll("abcdefghij")
		require.NotContains(t, h.nodes["a"].homes("red", ""), mesh.NodeID("i"))
		add := func(node mesh.NodeID, epoch uint64, number int) {
			h.nodes[node].Add(Event{
				ID: fmt.Sprint("EV_", number), Name: "participant_joined", Room: "red", Regions: "eu", Epoch: epoch,
				Body: fmt.Appendf(nil, `{"room":"red","n":%d}`, number),
			})
			time.Sleep(3 * time.Second)
		}
		add("a", 1, 1)
		require.Equal(t, []mesh.NodeID{"i"}, h.keepers())

		h.start("a", h.nodes["a"].kill())
		time.Sleep(5 * time.Second)
		require.Equal(t, []mesh.NodeID{"i"}, h.keepers(), "the journal has the pin")

		h.nodes["a"].kill()
		add("i", 2, 2)
		require.Empty(t, h.keepers())
		h.requireDelivered(2)

		h.app.set(func() { h.app.down = true })
		add("i", 2, 3)
		h.nodes["b"].add("red", 3, 4) // The room is opened again without a pin.
		time.Sleep(3 * time.Second)
		require.Equal(t, 1, h.nodes["b"].Status()[0].Waiting)
		require.Equal(t, 1, h.nodes["i"].Status()[0].Waiting)
	})
}
