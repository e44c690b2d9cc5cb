package ingress

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/input"
)

// No address is dialed: the test only asks the rule.
func TestDefaultProjectPullsFromCamerasButNotFromTheMachine(t *testing.T) {
	for address, allowed := range map[string]bool{
		"203.0.113.7": true, "192.168.1.20": true, "fd00::20": true, "127.0.0.1": false, "::1": false, "169.254.0.1": false,
	} {
		require.Equal(t, allowed, new(Service).reach(mesh.DefaultProject).MayReach(netip.MustParseAddr(address)), address)
	}
}

func TestPullReachesLoopbackOnlyIfListed(t *testing.T) {
	var requests atomic.Int32
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer inner.Close()
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skipf("this system has only one loopback address: %v", err)
	}
	listed := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/redirect" {
			http.Redirect(w, r, inner.URL, http.StatusFound)
			return
		}
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n%s/a.ts\n#EXT-X-ENDLIST\n", inner.URL)
	})}}
	listed.Start()
	defer listed.Close()

	s := &Service{cfg: Config{Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}}}
	byName := strings.Replace(inner.URL, "127.0.0.1", "localhost", 1)
	for _, url := range []string{inner.URL, byName, listed.URL + "/redirect", listed.URL + "/list.m3u8"} {
		_, err := input.Pull(t.Context(), url, s.reach(mesh.DefaultProject))
		require.Zero(t, requests.Load(), url)
		require.ErrorIs(t, err, input.ErrAddress, url)
	}
	s.cfg.Networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	_, err = input.Pull(t.Context(), listed.URL+"/redirect", s.reach(mesh.DefaultProject))
	require.NotErrorIs(t, err, input.ErrAddress)
	require.EqualValues(t, 1, requests.Load())
}
