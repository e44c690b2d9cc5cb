package devmesh

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// The API key of 'meridian dev'. It may be public, because dev listens on loopback only.
const (
	Key    = token.DevKey
	Secret = token.DevLongSecret
)

// Each dev node has ten ports: HTTP first, then mesh UDP, media UDP, ICE-TCP, RTMP and SRT. The last of the first
// node's is the balancer's.
const (
	BasePort     = 7880
	portsPerNode = 10
	readyTimeout = 60 * time.Second
	stopTimeout  = 15 * time.Second
)

// Options are the same for all nodes.
type Options struct {
	Locked        bool // status and console require the admin token
	Hooks         []string
	Database      string
	PushHosts     []string
	Issuer        string
	Bucket        chaos.Bucket  // for recordings; zero: a folder
	DrainDeadline time.Duration // 0: the default
	Deployed      bool          // gossip, candidates and log are those of a deployed node

	Adjust func(*config.File) // changes the configuration before it is written; may be nil
}

// Node is a node of a mesh on this machine.
type Node struct {
	ID       mesh.NodeID
	Region   mesh.Region
	Address  string // default: loopback address
	Port     int
	Passkeys bool // Its users can sign in with them.
	Ingress  bool // It listens for encoders.
	Options
	child *osprocess.Child // nil until Run starts it
}

func (n *Node) listen(port int) string {
	return net.JoinHostPort(cmp.Or(n.Address, "127.0.0.1"), strconv.Itoa(port))
}

func (n *Node) http() string { return "http://" + n.listen(n.Port) }

// Mesh returns the address of the node's mesh port.
func (n *Node) Mesh() string { return n.listen(n.Port + 1) }

// ParseRegions parses "us-east*2,eu-west".
func ParseRegions(s string, basePort int) ([]*Node, error) {
	var nodes []*Node
	count := map[string]int{}
	for item := range strings.SplitSeq(s, ",") {
		name, times, many := strings.Cut(strings.ToLower(strings.TrimSpace(item)), "*")
		n := 1
		if many {
			if _, err := fmt.Sscanf(times, "%d", &n); err != nil || n < 1 || n > 50 {
				return nil, fmt.Errorf("%q: write the number of nodes as us-east*2, at most 50", item)
			}
		}
		region, err := mesh.ParseRegion(name)
		if err != nil {
			return nil, err
		}
		for range n {
			count[name]++
			nodes = append(nodes, &Node{
				ID:       mesh.NodeID(fmt.Sprintf("%s-%d", name, count[name])),
				Region:   region,
				Port:     basePort + portsPerNode*len(nodes),
				Passkeys: true,
			})
		}
	}
	if last := nodes[len(nodes)-1].Port + portsPerNode; basePort < 1 || last > 65535 {
		return nil, fmt.Errorf("%d nodes from port %d need ports up to %d", len(nodes), basePort, last)
	}
	return nodes, nil
}

// ParseDelays parses "us-east:eu-west=40ms,…" to delays by unordered region pair.
func ParseDelays(s string, nodes []*Node) (map[[2]mesh.Region]time.Duration, error) {
	delays := map[[2]mesh.Region]time.Duration{}
	if s == "" {
		return delays, nil
	}
	known := map[mesh.Region]bool{}
	for _, n := range nodes {
		known[n.Region] = true
	}
	for item := range strings.SplitSeq(s, ",") {
		pair, value, ok := strings.Cut(strings.TrimSpace(item), "=")
		a, b, ok2 := strings.Cut(pair, ":")
		d, err := userinput.ParseDuration(value)
		if !ok || !ok2 || err != nil || d < 0 {
			return nil, fmt.Errorf("%q: write it as us-east:eu-west=40ms", item)
		}
		for _, r := range []string{a, b} {
			if !known[mesh.Region(r)] {
				return nil, fmt.Errorf("%q: there is no node in region %q", item, r)
			}
		}
		delays[[2]mesh.Region{mesh.Region(a), mesh.Region(b)}] = d
		delays[[2]mesh.Region{mesh.Region(b), mesh.Region(a)}] = d
	}
	return delays, nil
}
