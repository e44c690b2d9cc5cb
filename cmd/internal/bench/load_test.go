package bench

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func TestShowLoads(t *testing.T) {
	name := filepath.Join(t.TempDir(), "video-100-1-peer.json")
	f := loadFlags{out: name}
	require.NoError(t, cli.SaveJSON(f.out, load.Result{Subscribers: 7, SubscribersConnected: 6, Loss: 0.02}))
	var out bytes.Buffer
	require.NoError(t, f.showFiles(&out, []string{name}))
	require.Contains(t, out.String(), "| video-100-1-peer | 6 of 7 |")
	require.Contains(t, out.String(), "2.00 %")
	require.Error(t, f.showFiles(&out, []string{name + "x"}))
	require.NoError(t, os.WriteFile(name, []byte("{"), 0o600))
	require.ErrorContains(t, f.showFiles(&out, []string{name}), name)
}
