package chaos

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/node/api"
)

// With Config.GeoDNS no load balancer helps the callers: they use the URL that the mesh gives them, and resolve its
// name at the nodes.

// Zone is what the nodes of such a run answer for, at port 53.
const Zone = "call.chaos.test"

// resolveAtNodes makes the nodes the only name servers of the callers, in a mount namespace of their own.
func (r *run) resolveAtNodes(dir string) error {
	// Callers have no cache, so they ask at each resume. The default of 5 s for a dead server is longer than a
	// recursive resolver waits.
	servers := []byte("options timeout:1\n")
	for _, n := range r.nodes {
		servers = fmt.Appendf(servers, "nameserver %s\n", n.addr.Addr())
	}
	file := filepath.Join(dir, "resolv.conf")
	const script = `mount --bind "$0" /etc/resolv.conf && exec "$@"`
	r.Browser = append([]string{"unshare", "--mount", "sh", "-c", script, file}, r.Browser...)
	return os.WriteFile(file, servers, 0o600)
}

// plainURL returns the URL at which a plain SDK with a token joins at the node.
func (n *node) plainURL(ctx context.Context, jwt string) (string, error) {
	if !n.run.GeoDNS {
		return n.name(), nil
	}
	var grant api.TokenResponse
	err := n.request(ctx, http.MethodPost, "/v1/edge?region="+string(n.Region), jwt, "", &grant)
	return grant.ServerURL, err
}
