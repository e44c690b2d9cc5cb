package devmesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/node"
)

// CheckPorts reports ports used by other programs, because the errors of the node processes would be harder to read.
func CheckPorts(ctx context.Context, nodes []*Node) error {
	lc := net.ListenConfig{}
	for _, n := range nodes {
		l, err := lc.Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", n.Port))
		if err != nil {
			return fmt.Errorf("port %d for %s is in use: stop the other program or choose other ports with --port (%w)", n.Port, n.ID, err)
		}
		_ = l.Close()
	}
	return nil
}

// environment returns that of the nodes, and names the variables that it leaves out: one such as MERIDIAN_MESH_LISTEN cannot apply to all nodes.
func environment(environ []string, stderr io.Writer) []string {
	kept := config.WithoutOverrides(environ)
	for _, variable := range environ {
		if name, _, _ := strings.Cut(variable, "="); !slices.Contains(kept, variable) {
			_, _ = fmt.Fprintf(stderr, "meridian dev ignores %s, because it configures its nodes itself: use 'meridian serve' for other settings\n", name)
		}
	}
	return kept
}

// lockFolder keeps other meshes out of dir until the result is closed. It fails, and changes nothing, if a mesh or one
// of the nodes runs there.
func lockFolder(dir string, nodes []*Node) (io.Closer, error) {
	lock, err := os.Open(dir) // #nosec G304 -- It is not read.
	if err != nil {
		return nil, err
	}
	served := func(n *Node) bool { // by 'meridian serve'
		running, _ := node.DryRunData(node.Config{ID: n.ID, DataDir: n.dataDir(dir)}) // The node reports the error.
		return running
	}
	if !disk.TryLock(lock) && disk.Locked(dir) || slices.ContainsFunc(nodes, served) {
		_ = lock.Close()
		return nil, fmt.Errorf("%s is in use by a running mesh: stop that, or choose another folder with --dir", dir)
	}
	return lock, nil
}

// Run starts the nodes with their files in dir, prints a line of JSON once all are ready, and stops them when ctx ends.
func Run(ctx context.Context, nodes []*Node, delay map[[2]mesh.Region]time.Duration, dir, logLevel string, stdout, stderr io.Writer) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := lockFolder(dir, nodes)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	ca, err := LoadCA(dir)
	if err != nil {
		return err
	}
	out := &osprocess.LineWriter{To: stderr}
	env := environment(os.Environ(), stderr)
	page, serverURL := nodes[0].http(), func(n *Node) string { return "ws://" + n.listen(n.Port) }
	if len(nodes) > 1 {
		b, err := startBalancer(ctx, nodes)
		if err != nil {
			return err
		}
		defer b.close()
		env, page = append(env, b.environment()...), "http://"+b.address()
		serverURL = func(n *Node) string { return "ws://" + b.address() + mesh.EdgePath + string(n.ID) }
	}
	defer stopAll(nodes)
	for _, n := range nodes {
		name, err := WriteNode(dir, ca, n, nodes, delay, logLevel)
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(context.WithoutCancel(ctx), cli.Executable(), "serve", "--config", name, "--tethered") // ended by stopAll, in an orderly way
		cmd.Env = env
		cmd.Stderr = out.Prefixed("[" + string(n.ID) + "] ")
		cmd.SysProcAttr = osprocess.OwnGroup() // only this process receives Ctrl-C, and then stops the nodes in an orderly way
		if n.child, err = osprocess.Start("node "+string(n.ID), cmd, nil); err != nil {
			return fmt.Errorf("dev: %w", err)
		}
	}
	for _, n := range nodes {
		err := n.child.AwaitReady(ctx, readyTimeout, func(ctx context.Context) error { return n.probe(ctx, len(nodes)) })
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("dev: %w: its log is above", err)
		}
	}
	type region struct {
		Name    mesh.Region `json:"name"`
		Node    mesh.NodeID `json:"node"`
		URL     string      `json:"url"`
		HTTP    string      `json:"http"`
		Metrics string      `json:"metrics"`
		PID     int         `json:"pid"`

		ServerURL string `json:"server_url"` // outlives the node, unlike URL
	}
	ready := struct {
		Event   string   `json:"event"`
		Regions []region `json:"regions"`
	}{Event: "ready"}
	for _, n := range nodes {
		ready.Regions = append(ready.Regions, region{
			n.Region, n.ID, "ws" + strings.TrimPrefix(n.http(), "http"), n.http(), n.http() + "/metrics", n.child.PID(),
			serverURL(n),
		})
	}
	if err := json.NewEncoder(stdout).Encode(ready); err != nil {
		return err
	}
	encoders := "meridian ingress create --room stage"
	if nodes[0].Port != BasePort {
		encoders += " --url " + nodes[0].http()
	}
	_, _ = fmt.Fprintf(out, "\nThe mesh is up. Open %s/?app in three windows, sign in as Alice, Bob and Chandra, and call.\nGuests meet in a room at %[1]s. The whole mesh is at %[1]s/console. Ctrl-C stops it.\n"+
		"To stream from OBS or ffmpeg, '%[2]s' prints the server and a stream key.\n\n", page, encoders)
	return supervise(ctx, nodes, out)
}

// supervise waits until ctx ends or all nodes have ended. The other nodes continue when one ends, as in any mesh.
func supervise(ctx context.Context, nodes []*Node, out io.Writer) error {
	gone := make(chan *Node)
	for _, n := range nodes {
		go func() {
			<-n.child.Done()
			select {
			case gone <- n:
			case <-ctx.Done():
			}
		}()
	}
	for left := len(nodes); left > 0; {
		select {
		case <-ctx.Done():
			return nil
		case n := <-gone:
			left--
			how := "stopped"
			if err := n.child.Wait(); err != nil {
				how = fmt.Sprintf("ended (%v)", err)
			}
			_, _ = fmt.Fprintf(out, "node %s %s; %d left\n", n.ID, how, left)
		}
	}
	return errors.New("dev: every node has ended")
}

func stopAll(nodes []*Node) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		if n.child != nil {
			wg.Go(func() { _ = n.child.Stop(stopTimeout) }) // its log has any error
		}
	}
	wg.Wait()
}

// probe returns nil if the node is ready and sees all members.
func (n *Node) probe(ctx context.Context, members int) error {
	client := apiclient.Client{HTTP: &http.Client{Timeout: 5 * time.Second}, Base: n.http()}
	if err := client.Get(ctx, "/readyz", nil); err != nil {
		return err
	}
	var edges struct {
		Edges []json.RawMessage `json:"edges"`
	}
	if err := client.Get(ctx, "/v1/edges", &edges); err != nil {
		return err
	}
	if len(edges.Edges) < members {
		return fmt.Errorf("sees %d of %d nodes", len(edges.Edges), members)
	}
	return nil
}
