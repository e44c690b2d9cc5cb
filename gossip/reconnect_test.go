package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestLoneNodeJoinsWhoeverOpensAControlConnection(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		ca := testCA(t)
		lone, member := startNode(t, ca, "lone"), startNode(t, ca, "member")
		time.Sleep(time.Second)
		_, err := member.net.Dial(t.Context(), lone.addr, "lone", meshnet.ALPNControl)
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Len(t, lone.Members(), 2)
	})
}
