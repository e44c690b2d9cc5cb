package signal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestDeviceThatRingsLearnsNoRegions(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		c, _, conn := newFixture(t).join(t)
		bob := mesh.Participant{ID: "PA_b", Identity: "bob", Region: "eu", Permission: mesh.Permission{Hidden: true}, Attributes: map[string]string{mesh.UserAttribute: "bob"}}
		alice, carol := mesh.Participant{ID: "PA_a", Identity: "alice", Region: "us"}, mesh.Participant{ID: "PA_c", Identity: "carol", Region: "ap"}
		update := func(ps ...mesh.Participant) map[string]string {
			conn.SendUpdate(ps)
			regions := map[string]string{}
			for _, p := range c.recv().GetUpdate().GetParticipants() {
				regions[p.Identity] = p.Region
			}
			return regions
		}
		conn.SendJoin(JoinResponse{Participant: bob, Others: []mesh.Participant{alice}})
		other := c.recv().GetJoin().GetOtherParticipants()[0]
		require.Equal(t, []string{"alice", ""}, []string{other.Identity, other.Region})
		require.Equal(t, map[string]string{"carol": ""}, update(carol))
		carol.State = mesh.StateDisconnected
		require.Equal(t, map[string]string{"carol": ""}, update(carol))
		bob.Permission = mesh.Permission{CanSubscribe: true}
		require.Equal(t, map[string]string{"bob": "eu", "alice": "us"}, update(bob))
		require.Equal(t, map[string]string{"alice": "us"}, update(alice))
	})
}
