package config

import (
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Names that users choose must neither imitate other lines nor send control sequences to a terminal, in both formats.
func TestLogShowsNamesAsText(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		log, err := NewLogger(&out, "info", format)
		require.NoError(t, err)
		log.Info("participant joined", "room", mesh.RoomName("\u009b31m\x1b[2J\u202ex\nlevel=ERROR"), "participant", "Zoë 🎈")
		require.Equal(t, 1, strings.Count(out.String(), "\n"), out.String())
		for _, r := range strings.TrimSuffix(out.String(), "\n") {
			require.True(t, unicode.IsGraphic(r), "%q in %s", r, format)
		}
		require.Contains(t, out.String(), "Zoë 🎈")
	}
}
