package devmesh

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestBalancerOutlivesTheEdge(t *testing.T) {
	var nodes []*Node
	var servers []*httptest.Server
	for _, id := range []mesh.NodeID{"a", "b"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, string(id)+r.URL.Path)
		}))
		defer s.Close()
		nodes, servers = append(nodes, &Node{ID: id, Port: s.Listener.Addr().(*net.TCPAddr).Port}), append(servers, s)
	}
	front := httptest.NewServer((&balancer{nodes: nodes}).proxy())
	defer front.Close()
	get := func(path string) (text string) {
		require.NoError(t, apiclient.Client{Base: front.URL}.Get(t.Context(), path, &text))
		return text
	}
	require.Equal(t, "a/", get("/"))
	require.Equal(t, "b/edge/b/rtc", get("/edge/b/rtc"))
	servers[1].Close()
	require.Equal(t, "a/edge/b/rtc", get("/edge/b/rtc"))
}
