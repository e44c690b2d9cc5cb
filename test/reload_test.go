package test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestReceiverOfAReloadHearsTheEndOfARunningCall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var events lockedBuffer
		receiver := testbubble.Serve(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, err := signedBody(r)
			assert.NoError(t, err)
			_, _ = events.Write(body)
		}))
		cfg := machines(t, "a")[0]
		next := cfg
		cfg.Reread = func() (node.Config, error) { return next, nil }
		n := runReady(t, cfg)
		require.Eventually(t, func() bool { return n.asUser(t, "bob", "PUT", "/v1/users/me", "").ID != "" }, patience(t), 100*time.Millisecond)
		c := n.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		n.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/accept", "")

		next.Webhooks = []node.Webhook{{URL: receiver.URL}}
		_, err := n.Reload()
		require.NoError(t, err)
		n.asUser(t, "bob", "POST", "/v1/calls/"+c.ID+"/leave", "")
		time.Sleep(10 * time.Second)
		require.Contains(t, events.String(), "call_ended")

		next.Webhooks = nil
		_, err = n.Reload()
		require.NoError(t, err)
		c = n.asUser(t, "alice", "POST", "/v1/calls", `{"to":["bob"]}`)
		time.Sleep(10 * time.Second)
		require.NotContains(t, events.String(), c.ID)
	})
}

func TestReloadWarnsUntilTheFileIsInForce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		cfg := machines(t, "a")[0]
		next := cfg
		cfg.Reread = func() (node.Config, error) { return next, nil }
		n := runReady(t, cfg)

		next.Keys = nil
		_, err := n.Reload()
		require.ErrorContains(t, err, "keys")
		n.awaitWarning(t, "not valid at the last reload", true)

		next.Keys, next.Digests = cfg.Keys, map[string]string{"mesh.listen": "other"}
		_, err = n.Reload()
		require.NoError(t, err)
		n.awaitWarning(t, "need a restart of the node: mesh.listen", true)

		next.Digests = nil
		_, err = n.Reload()
		require.NoError(t, err)
		n.awaitWarning(t, "restart", false)
	})
}
