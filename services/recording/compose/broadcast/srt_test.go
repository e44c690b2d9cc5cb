package broadcast

import (
	"net/url"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	srt "github.com/datarhei/gosrt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestClosedSRTConnectionLeavesNoGoroutine(t *testing.T) {
	listener, err := srt.Listen("srt", "127.0.0.1:0", srt.DefaultConfig())
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		for {
			request, err := listener.Accept2()
			if err != nil {
				return
			}
			_, _ = request.Accept()
		}
	}()
	for range 3 {
		c, err := dialSRT(t.Context(), &url.URL{Host: listener.Addr().String()}, Stream{Video: true}, Packet{})
		require.NoError(t, err)
		c.(*srtConnection).linger = 0
		c.close()
	}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var stacks strings.Builder
		require.NoError(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		assert.NotContains(t, stacks.String(), "gosrt.Dial")
	}, 10*time.Second, 50*time.Millisecond)
}
