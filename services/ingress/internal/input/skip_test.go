package input

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPullSkipsTheStartOfAFile(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"a.mp4", "-f hls -hls_time 0.6 -hls_list_size 0 a.m3u8"} {
		path := encode(t, pictures+noise+likeOBS+"-g 10 "+args)
		url := serveHTTP(t, http.FileServer(http.Dir(filepath.Dir(path)))) + "/" + filepath.Base(path)
		firstAfter := func(skip time.Duration) (time.Duration, error) {
			o := loopback
			o.Skip = skip
			in, err := Pull(t.Context(), url, o)
			if err != nil {
				return 0, err
			}
			defer in.Close()
			f, err := in.Read()
			return f.DTS, err
		}
		start, err := firstAfter(0)
		require.NoError(t, err)
		later, err := firstAfter(600 * time.Millisecond)
		require.NoError(t, err)
		require.InDelta(t, 0.6, (later - start).Seconds(), 0.15, args)
		_, err = firstAfter(time.Hour)
		require.ErrorIs(t, err, io.EOF, args)
	}
}
