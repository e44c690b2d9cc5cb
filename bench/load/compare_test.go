package load

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComparison(t *testing.T) {
	with := func(cpu float64, rss int64) Result { return Result{CPUPerPacket: &cpu, RSSPerSubscriber: &rss} }
	var b bytes.Buffer
	require.NoError(t, WriteComparison(&b, []Row{
		{"video-1-meridian", with(2, 300_000)},
		{"video-1-peer", with(10, 1_200_000)},
		{"video-2-meridian", with(4, -70_000)},
		{"video-2-peer", with(14, 1_200_000)},
		{"video-1-floor", with(1, 1)},
		{"video-2-floor", with(3, 1)},
		{"audio-1-meridian", with(1, 1)},
		{"rooms-1-meridian", with(3, 1)},
		{"rooms-1-peer", with(10, 1)},
		{"other-1-meridian", Result{}},
		{"other-1-peer", Result{}},
	}))
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")[2:]
	require.Len(t, lines, 3, "one line per scenario that both servers completed")
	require.Contains(t, lines[0], "| video | 2 | 2.0–4.0 / 10.0–14.0 = **0.25** | 2.0–4.0 / 1.0–3.0 = **1.50** | 300 / 1200 = **0.25** |")
	require.Contains(t, lines[1], "| rooms | 1 | 3.0 / 10.0 = **0.30** | – |")
	require.Contains(t, lines[2], "| other | 1 | – / – | – | – / – |")
}
