package sfu

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A connection that Pion never closes does not block the endpoint.
func TestWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.True(t, within(time.Second, func() { time.Sleep(time.Second / 2) }))
		hung := make(chan struct{})
		before := time.Now()
		require.False(t, within(time.Second, func() { <-hung }))
		require.Equal(t, time.Second, time.Since(before))
		close(hung)
	})
}

// Pion's clients offer to encrypt header extensions (RFC 9335). The node could not decrypt such packets.
func TestCryptexIsNotNegotiated(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		bob := newClient(t, newSFU(t, nil), "PA_bob", true, nil)
		voice := mic("B")
		bob.ep.Expect(voice)
		bob.publish(voice)
		bob.source(voice)
		require.Contains(t, bob.pub.LocalDescription().SDP, "a=cryptex")
		require.NotContains(t, bob.pub.RemoteDescription().SDP, "a=cryptex")
	})
}
