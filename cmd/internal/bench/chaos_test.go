package bench

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodesOfAnUpgradeGetOnlyKeysThatAreSet(t *testing.T) {
	servers, err := chaosMesh{regions: 3, former: "former"}.write(t.TempDir(), []netip.Addr{netip.MustParseAddr("127.0.0.1")}, "http://127.0.0.1:9000/")
	require.NoError(t, err)
	command := servers[0].Former
	text, err := os.ReadFile(command[len(command)-1])
	require.NoError(t, err)
	require.Contains(t, string(text), "drain_deadline: 8s")
	for _, key := range []string{"create_ca", "stun_servers", "ephemeral"} {
		require.NotContains(t, string(text), key)
	}
}

func TestNativeCallersSayWhatIsMissing(t *testing.T) {
	dir := t.TempDir()
	require.ErrorContains(t, needNativeSDK(dir), "use --sdk")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "native.mjs"), nil, 0o600))
	require.ErrorContains(t, needNativeSDK(dir), "@livekit/rtc-node is missing: run 'npm ci'")
}
