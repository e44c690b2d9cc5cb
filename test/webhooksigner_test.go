package test

import (
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/auth"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestKeyAddedToTheFileDoesNotSignWebhooks(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		var signer atomic.Value
		receiver := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if signature, err := auth.ParseAPIToken(r.Header.Get("Authorization")); assert.NoError(t, err) {
				signer.Store(signature.APIKey())
			}
		}))
		nodes := startMeshWith(t, func(c *node.Config) {
			c.Webhooks = []node.Webhook{{URL: receiver.URL}}
			c.ReadKeys = func() (token.Keys, error) { return token.Keys{testKey: testSecret, "0-new": testSecret + "2"}, nil }
		}, "us-east", "eu-west", "ap-south")
		signerOf := func(n *testNode, room string) any {
			time.Sleep(20 * time.Second)
			signer.Store("")
			join(t, n, room, "alice", personOptions{silent: true})
			require.Eventually(t, func() bool { return signer.Load() != "" }, patience(t), 100*time.Millisecond)
			return signer.Load()
		}
		require.Equal(t, testKey, signerOf(nodes[0], "first"))

		// This node has never run without the new key.
		cfg := nodes[1].cfg
		nodes[1].stop()
		require.NoError(t, os.RemoveAll(filepath.Join(cfg.DataDir, "webhooks")))
		cfg.Keys, _ = cfg.ReadKeys()
		require.Equal(t, testKey, signerOf(runReady(t, cfg), "second"))
	})
}
