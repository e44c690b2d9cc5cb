package bench

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/scenes"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
)

func TestScenesSteps(t *testing.T) {
	cfg := scenes.DefaultConfig()
	require.NoError(t, (&scenesFlags{}).parseSteps(&cfg))
	require.Len(t, cfg.Steps, 4)
	require.NoError(t, (&scenesFlags{steps: []string{"50M:20s", "300k:1m"}}).parseSteps(&cfg))
	require.Equal(t, []scenes.Step{
		{Name: "50Mbit/s", Rate: 50_000_000, Duration: 20 * time.Second}, {Name: "300kbit/s", Rate: 300_000, Duration: time.Minute},
	}, cfg.Steps)
	for _, bad := range []string{"fast:20s", "50M", "50M:long"} {
		require.ErrorContains(t, (&scenesFlags{steps: []string{bad}}).parseSteps(&cfg), "--steps")
	}
}

// Both servers listen where the browser can reach them, and the written configuration is valid.
func TestScenesServers(t *testing.T) {
	servers, err := (&scenesFlags{contestFlags: contestFlags{peer: "peer"}}).servers(t.TempDir())
	require.NoError(t, err)
	require.Len(t, servers, 3)
	cfg, err := config.Load(servers[0].Home.Command[3])
	require.NoError(t, err)
	require.Equal(t, scenes.Addr, cfg.HTTP.Listen.Addr().String())
	for _, s := range servers[1:] {
		text, err := os.ReadFile(s.Home.Command[2])
		require.NoError(t, err)
		require.Contains(t, string(text), scenes.Addr)
	}
}
