package probe

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// Node is a node of the mesh. Its region also names its host.
type Node struct{ Region, Address string }

// Nodes are in the order of their distance from the browser.
var Nodes = [3]Node{{"us-east", "10.77.0.1"}, {"eu-west", "10.77.0.2"}, {"ap-south", "10.77.0.3"}}

// Further are the other nodes of a larger mesh. They are FurtherRTT from the browser in every scene.
var Further = []Node{
	{"us-west", "10.77.0.5"},
	{"eu-central", "10.77.0.6"},
	{"eu-north", "10.77.0.7"},
	{"sa-east", "10.77.0.8"},
	{"me-central", "10.77.0.9"},
	{"af-south", "10.77.0.10"},
	{"ap-northeast", "10.77.0.11"},
	{"ap-east", "10.77.0.12"},
	{"ap-southeast", "10.77.0.13"},
}

// FurtherRTT is short enough for their handshakes to compete with those of the best edge.
const FurtherRTT = 150 * time.Millisecond

// Mesh returns the first n of Nodes and Further.
func Mesh(n int) []Node { return slices.Concat(Nodes[:], Further)[:n] }

// The nodes have to place the browser's address at these coordinates, which are those of New York.
const (
	BrowserAddress = "10.77.0.4"
	Latitude       = 40.7
	Longitude      = -74.0
)

const (
	browserHost = "browser"
	linkDelay   = 20 * time.Millisecond // one-way latency between two nodes
)

// Scene has the round trips from the browser to Nodes, in milliseconds. With 0 the node does not answer the browser.
type Scene [3]int

// Scenes are a wrong map, a wrong map with a distant best edge and a dead one, and a right map.
var Scenes = []Scene{{150, 30, 200}, {200, 100, 0}, {100, 130, 250}}

func (s Scene) best() Node {
	reachable := slices.DeleteFunc(slices.Clone(s[:]), func(ms int) bool { return ms == 0 })
	return Nodes[slices.Index(s[:], slices.Min(reachable))]
}

// The ways to join.
const (
	Probing   = "probing"
	AtBest    = "best" // The browser does not probe, and asks for the best region.
	ByTheMesh = "mesh" // does not probe
)

// Join is one join of a browser.
type Join struct {
	Scene     Scene   `json:"scene"`
	Way       string  `json:"way"`
	Second    bool    `json:"second"` // The same profile has joined some minutes before.
	Region    string  `json:"region"`
	RTT       float64 `json:"rtt_ms,omitempty"` // The helper has measured it.
	Chosen    float64 `json:"chosen_ms"`        // time until the SDK begins to connect
	Connected float64 `json:"connected_ms"`
}

// Config configures a run.
type Config struct {
	Servers     []stage.Server // servers of a Mesh, with TLS
	Browser     []string       // command of web/e2e/prober.mjs; the first node's URL is appended
	Key, Secret string         // API key of the nodes
	Page        bool           // The nodes' call page joins, in place of an app with the helper.
	Scenes      []Scene
	Rounds      int
}

type run struct {
	*stage.Stage
	cfg     Config
	browser browser.Browser[json.RawMessage]
	rooms   int
}

// Run returns the joins, also those before an error. It always removes its namespaces, processes and files.
func Run(ctx context.Context, cfg Config, progress func(what string)) (joins []Join, err error) {
	hosts := []string{Nodes[0].Region, Nodes[1].Region, Nodes[2].Region, browserHost}
	var links []wan.Pair
	for _, n := range Mesh(len(cfg.Servers))[len(Nodes):] {
		hosts, links = append(hosts, n.Region), append(links, wan.Both(browserHost, n.Region, testnet.Link{Delay: FurtherRTT / 2}))
	}
	st, err := stage.Up(ctx, wan.Topology{Hosts: hosts, Links: links, Default: testnet.Link{Delay: linkDelay}}, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r := &run{Stage: st, cfg: cfg}
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	if _, err := r.join(Join{Way: ByTheMesh}); err != nil { // The browser and the nodes are slower the first time.
		return nil, err
	}
	for _, scene := range cfg.Scenes {
		if err := r.set(scene); err != nil {
			return joins, err
		}
		for round := range cfg.Rounds {
			progress(fmt.Sprintf("RTTs %v, round %d of %d", scene, round+1, cfg.Rounds))
			for _, j := range []Join{{Way: Probing}, {Way: Probing, Second: true}, {Way: AtBest}, {Way: AtBest, Second: true}, {Way: ByTheMesh}} {
				j.Scene = scene
				if j, err = r.join(j); err != nil {
					return joins, err
				}
				joins = append(joins, j)
			}
		}
	}
	return joins, nil
}

// open starts the browser and the nodes, and waits until each node lists all.
func (r *run) open(ctx context.Context) (err error) {
	err = r.browser.Start(r.Stage, browserHost, "the browser", r.cfg.Browser, fmt.Sprintf("https://%s:%d", Nodes[0].Address, r.cfg.Servers[0].Port))
	if err != nil {
		return err
	}
	nodes := Mesh(len(r.cfg.Servers))
	programs := make([]*stage.Program, len(nodes))
	for i, n := range nodes {
		if programs[i], err = r.Start(n.Region, n.Region, r.cfg.Servers[i].Command, func([]byte) {}); err != nil {
			return err
		}
	}
	for i, n := range nodes {
		client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
			DialContext: r.Net.Host(n.Region).DialContext, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // The certificates are made up for the run.
		}}
		server := apiclient.Client{HTTP: client, Base: fmt.Sprintf("https://%s:%d", n.Address, r.cfg.Servers[i].Port)}
		ready := func() bool {
			var list struct{ Edges []struct{} }
			return server.Get(ctx, "/readyz", nil) == nil && server.Get(ctx, "/v1/edges", &list) == nil && len(list.Edges) == len(nodes)
		}
		if err := r.Until(programs[i], ready); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) set(s Scene) (err error) {
	r.Net.Heal()
	for i, n := range Nodes {
		err = errors.Join(err, r.Net.SetPair(browserHost, n.Region, testnet.Link{Delay: time.Duration(s[i]) * time.Millisecond / 2}))
		if s[i] == 0 {
			err = errors.Join(err, r.Net.Block(browserHost, n.Region))
		}
	}
	return err
}

// join lets the browser join a new room, and fills in the results.
func (r *run) join(j Join) (Join, error) {
	r.rooms++
	token, err := stage.Token(r.cfg.Key, r.cfg.Secret, fmt.Sprintf("room-%d", r.rooms), "ada", true, true)
	if err != nil {
		return j, err
	}
	order := map[string]any{"token": token, "page": r.cfg.Page, "second": j.Second, "probe": j.Way == Probing}
	switch {
	case j.Way == AtBest:
		order["region"] = j.Scene.best().Region
	case j.Way == ByTheMesh && r.cfg.Page: // Only a region keeps the page from probing.
		order["region"] = Nodes[0].Region
	}
	reply, err := r.browser.Ask(order, 2*time.Minute)
	if err != nil {
		return j, err
	}
	err = json.Unmarshal(reply, &j)
	return j, err
}

// WriteTable prints a row for each scene and way, with the medians of the first and second joins.
func WriteTable(w io.Writer, joins []Join) error {
	var b strings.Builder
	b.WriteString("| RTTs | join | edges | first join: chosen, connected | second join: chosen, connected |\n|---|---|---|---|---|\n")
	var scenes []Scene
	for _, j := range joins {
		scenes = append(scenes, j.Scene)
	}
	for _, s := range slices.Compact(scenes) {
		for _, row := range [][2]string{{Probing, "probing"}, {AtBest, "no probing, best region given"}, {ByTheMesh, "no probing"}} {
			var edges []string
			var first, second []Join
			for _, j := range joins {
				if j.Scene != s || j.Way != row[0] {
					continue
				}
				if edges = append(edges, j.Region); j.Second {
					second = append(second, j)
				} else {
					first = append(first, j)
				}
			}
			slices.Sort(edges)
			trips := strings.ReplaceAll(fmt.Sprintf("%d, %d, %d", s[0], s[1], s[2]), " 0", " dead")
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", trips, row[1], strings.Join(slices.Compact(edges), ", "), medians(first), medians(second))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func medians(joins []Join) string {
	if len(joins) == 0 {
		return ""
	}
	var chosen, connected []float64
	for _, j := range joins {
		chosen, connected = append(chosen, j.Chosen), append(connected, j.Connected)
	}
	return fmt.Sprintf("%.0f, %.0f", stats.Median(chosen), stats.Median(connected))
}
