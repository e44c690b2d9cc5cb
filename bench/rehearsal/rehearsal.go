package rehearsal

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Node is a machine of the mesh.
type Node struct {
	Name   string     // of the node and its machine
	Files  string     // folder with the machine's files: etc/meridian/meridian.yaml and others
	Region string     // the region's name for clients
	Place  geo.Place  // determines the delays
	Addr   netip.Addr // public IPv4 address
	URL    string     // URL for clients: wss://eu-west-1.example.org
}

// Config is the input of Up.
type Config struct {
	Nodes  []Node
	Binary string        // the statically linked program
	Log    io.Writer     // logs of the nodes, each line prefixed with the node's name; default none
	Ready  time.Duration // maximum time until all nodes are ready; default 1 min
}

// lastMile is the one-way delay between clients and their region.
const lastMile = 5 * time.Millisecond

// Running is a started node.
type Running struct {
	Node
	Namespace string
	PID       int
	child     *osprocess.Child
	exited    chan struct{} // closed once its exit is logged
}

// Rehearsal is a running mesh. It is safe for concurrent use.
type Rehearsal struct {
	Nodes   []*Running
	Clients map[string]string // region → namespace for its clients

	dir  string // folder of the nodes' root directories
	net  *wan.Net
	stop context.CancelFunc
}

// Up starts a mesh and waits until every node is ready. The error names what is missing on this machine, or contains the last
// output of the node that failed. In that case everything is removed.
func Up(ctx context.Context, cfg Config) (r *Rehearsal, err error) {
	if cfg.Log == nil {
		cfg.Log = io.Discard
	}
	if cfg.Ready == 0 {
		cfg.Ready = time.Minute
	}
	topology, clients, err := cfg.topology()
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	r = &Rehearsal{Clients: map[string]string{}, stop: stop}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	if r.dir, err = os.MkdirTemp("", "meridian-rehearsal-"); err != nil {
		return r, err
	}
	if r.net, err = wan.Up(topology); err != nil {
		return r, err
	}
	for region, host := range clients {
		r.Clients[region] = r.net.Host(host).Namespace()
	}
	for _, n := range cfg.Nodes {
		root, err := makeRoot(r.dir, n, cfg)
		if err != nil {
			return r, err
		}
		if err := r.start(life, n, root, cfg.Log); err != nil {
			return r, err
		}
	}
	deadline := time.Now().Add(cfg.Ready)
	for _, n := range r.Nodes {
		if err := r.await(ctx, n, time.Until(deadline).Round(time.Millisecond)); err != nil {
			return r, err
		}
	}
	return r, nil
}

// topology returns a network with a host for each node and one for the clients of each region.
func (c Config) topology() (t wan.Topology, clients map[string]string, err error) {
	if len(c.Nodes) == 0 {
		return t, nil, errors.New("rehearsal: no nodes")
	}
	t.Addresses = map[string]netip.Addr{}
	clients = map[string]string{}
	type host struct {
		name  string
		place geo.Place
		last  time.Duration
	}
	var hosts []host
	for _, n := range c.Nodes {
		t.Addresses[n.Name] = n.Addr
		hosts = append(hosts, host{n.Name, n.Place, 0})
	}
	for _, n := range c.Nodes {
		if _, known := clients[n.Region]; !known {
			clients[n.Region] = "at-" + n.Region
			hosts = append(hosts, host{"at-" + n.Region, n.Place, lastMile})
		}
	}
	for i, a := range hosts {
		t.Hosts = append(t.Hosts, a.name)
		for _, b := range hosts[:i] {
			way := geo.ExpectedRTT(geo.Distance(a.place, b.place))/2 + a.last + b.last
			t.Links = append(t.Links, wan.Both(a.name, b.name, testnet.Link{Delay: way}))
		}
	}
	return t, clients, t.Validate()
}

// Close ends every process and removes everything created by Up. It must be called only once.
func (r *Rehearsal) Close() error {
	r.stop()
	for _, n := range r.Nodes {
		<-n.exited
	}
	var err error
	if r.net != nil {
		err = r.net.Close()
	}
	return errors.Join(err, os.RemoveAll(r.dir))
}

// start runs a node as on its own machine, but without the service manager. Mounts belong to the process's own namespace and
// disappear with it.
func (r *Rehearsal) start(ctx context.Context, n Node, root string, log io.Writer) error {
	const boot = `mount --bind /dev "$0/dev" && mount -t proc proc "$0/proc" && exec chroot "$0" /usr/local/bin/meridian serve --config /etc/meridian/meridian.yaml`
	host := r.net.Host(n.Name)
	cmd := host.Command(ctx, "sh", "-c", boot, root)
	out := (&osprocess.LineWriter{To: log}).Prefixed(n.Name + ": ")
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	child, err := osprocess.Start(n.Name, cmd, nil)
	if err != nil {
		return fmt.Errorf("rehearsal: %w", err)
	}
	running := &Running{Node: n, Namespace: host.Namespace(), PID: child.PID(), child: child, exited: make(chan struct{})}
	r.Nodes = append(r.Nodes, running)
	go func() {
		defer close(running.exited)
		how := "ended"
		if err := child.Wait(); err != nil {
			how = err.Error()
		}
		_, _ = fmt.Fprintf(out, "%s\n", how)
	}()
	return nil
}

// await waits until a node reports that it is ready, like a load balancer in its region.
func (r *Rehearsal) await(ctx context.Context, n *Running, timeout time.Duration) error {
	from := r.net.Host("at-" + n.Region)
	url := "http" + strings.TrimPrefix(n.URL, "ws") + "/readyz"
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
		DialContext:     dialTo(from, n.Addr),
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // only checks readiness; browsers verify the certificate
	}}
	defer client.CloseIdleConnections()
	probe := func(ctx context.Context) error { return apiclient.Client{HTTP: client}.Get(ctx, url, nil) }
	if err := n.child.AwaitReady(ctx, timeout, probe); err != nil {
		return fmt.Errorf("rehearsal: %w: see its log", err)
	}
	return nil
}
