package test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/auth"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestKeyAddedToTheFileDoesNotSignWebhooks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var signer atomic.Value
		receiver := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if signature, err := auth.ParseAPIToken(r.Header.Get("Authorization")); assert.NoError(t, err) {
				signer.Store(signature.APIKey())
			}
		}))
		n := startMeshWith(t, func(c *node.Config) {
			c.Webhooks = []node.Webhook{{URL: receiver.URL}}
			c.ReadKeys = func() (token.Keys, error) { return token.Keys{testKey: testSecret, "0-new": testSecret + "2"}, nil }
		}, "us-east")[0]
		time.Sleep(10 * time.Second)
		join(t, n, "room", "alice", personOptions{silent: true})
		require.Eventually(t, func() bool { return signer.Load() != nil }, patience(t), 100*time.Millisecond)
		require.Equal(t, testKey, signer.Load())
	})
}
