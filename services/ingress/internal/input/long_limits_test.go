//go:build long

package input

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// It needs a quiet machine, because the segment has to arrive within the timeout of a pull, on the real clock.
func TestLargestPlaylistAndSegment(t *testing.T) {
	testneed.WithoutRace(t)
	media := contentOf(t, encode(t, "-f lavfi -i color=s=16x16:d=0.2 -c:v libx264 a.ts"))
	null := append([]byte{0x47, 0x1f, 0xff, 0x10}, make([]byte, 184)...) // ISO 13818-1 §2.4.3.3
	padded := slices.Concat(media, bytes.Repeat(null, 64<<20/len(null)+1))
	pull := func(playlistBytes, segmentBytes int) played {
		url := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/a.ts" {
				_, _ = w.Write(padded[:segmentBytes])
				return
			}
			const list = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#%s\n#EXTINF:0.2,\na.ts\n#EXT-X-ENDLIST\n"
			_, _ = fmt.Fprintf(w, list, strings.Repeat("x", playlistBytes-len(list)+len("%s")))
		}))
		return drain(Pull(t.Context(), url+"/a.m3u8", loopback))
	}
	got := pull(4<<20, 64<<20)
	require.NoError(t, got.err)
	require.Len(t, got.video, 5)
	require.ErrorContains(t, pull(4<<20+1, len(media)).err, "the playlist has more than 4194304 bytes")
	require.ErrorContains(t, pull(100, 64<<20+1).err, "a segment has more than 67108864 bytes")
}
