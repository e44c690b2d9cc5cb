package testhosts

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// Two nodes on two networks with clients on both sides: the example in the package documentation.
func TestCall(t *testing.T) {
	n := New(t)
	eu := n.Host("eu", "eth0@office 10.1.0.10/24 fd01::10/64", "eth1@world 203.0.113.10/24 mtu 1400")
	us := n.Host("us", "eth0@world 203.0.113.20/24")
	alice := n.Host("alice", "eth0@world 203.0.113.30/24", "eth1@office fd01::30/64")

	first := eu.Start(Settings{"mesh.listen": "203.0.113.10:7946", "http.url": "ws://203.0.113.10:7880"})
	second := us.Start(nil)
	r := alice.Call(first, second)
	require.Equal(t, 2, r.SubscribersConnected)
	status, _ := second.API("CreateRoom", map[string]any{"name": "standup"}, "standup")
	require.Equal(t, http.StatusOK, status)

	alice.NFT("table inet f { chain out { type filter hook output priority 0; tcp dport 7880 reject with tcp reset; }; }")
	_, err := alice.TryCall(second)
	require.Error(t, err)

	second.Kill()
	second.Restart(nil)
	status, _ = second.Get("/v1/status")
	require.Equal(t, http.StatusOK, status)
	require.NoError(t, second.Stop())
	require.Contains(t, second.Log(), "us")
}
