package api

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlowViewersOfOneProjectKeepOutNoOthers(t *testing.T) {
	var q hlsRequests
	for range maxHLSRequests {
		require.True(t, q.begin("shop"))
	}
	require.False(t, q.begin("shop"))
	for range maxHLSRequests / 2 {
		require.True(t, q.begin("clinic"))
	}
	require.False(t, q.begin("clinic"))
	for range maxHLSRequests {
		q.end("shop")
	}
	require.True(t, q.begin("clinic"))
}
