package load

import (
	"testing"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

func TestRelayed(t *testing.T) {
	url := testnode.StartWithTURN(t)
	sc := scenario(url)
	sc.Subscribers, sc.Relayed = 1, true
	r, err := Run(t.Context(), sc, nil)
	require.NoError(t, err)
	require.Equal(t, 1, r.SubscribersConnected, r.Failures)
	metrics, err := apiclient.Scrape(t.Context(), "http"+url[len("ws"):]+"/metrics")
	require.NoError(t, err)
	for _, direction := range []string{`direction="in"`, `direction="out"`} {
		relayed, err := metrics.Sum("meridian_turn_bytes_total", direction)
		require.NoError(t, err)
		require.Positive(t, relayed, direction)
	}

	_, err = tcpRelay(&livekit.JoinResponse{IceServers: []*livekit.ICEServer{{Urls: []string{"turns:a:443?transport=tcp"}}}})
	require.ErrorIs(t, err, errNoRelay)
}
