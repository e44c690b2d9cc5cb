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
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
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

// Run starts the nodes with their files in dir, prints a line of JSON once all are ready, and stops them when ctx ends.
func Run(ctx context.Context, nodes []*Node, delay map[[2]mesh.Region]time.Duration, dir, logLevel string, stdout, stderr io.Writer) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	ca, err := LoadCA(dir)
	if err != nil {
		return err
	}
	out := &osprocess.LineWriter{To: stderr}
	defer stopAll(nodes)
	for _, n := range nodes {
		name, err := WriteNode(dir, ca, n, nodes, delay, logLevel)
		if err != nil {
			return err
		}
		n.cmd = exec.CommandContext(context.WithoutCancel(ctx), cli.Executable(), "serve", "--config", name, "--tethered") // ended by stopAll, in an orderly way
		if n.tether, err = n.cmd.StdinPipe(); err != nil {
			return err
		}
		n.cmd.Env = config.WithoutOverrides(os.Environ()) // a variable such as MERIDIAN_MESH_LISTEN cannot apply to all nodes
		n.cmd.Stderr = out.Prefixed("[" + string(n.ID) + "] ")
		n.cmd.SysProcAttr = osprocess.OwnGroup() // only this process receives Ctrl-C, and then stops the nodes in an orderly way
		if err := n.cmd.Start(); err != nil {
			return fmt.Errorf("dev: start %s: %w", n.ID, err)
		}
		go func() {
			n.err = n.cmd.Wait()
			close(n.exited)
		}()
	}
	if err := waitReady(ctx, nodes); err != nil {
		return err
	}
	type region struct {
		Name    mesh.Region `json:"name"`
		Node    mesh.NodeID `json:"node"`
		URL     string      `json:"url"`
		HTTP    string      `json:"http"`
		Metrics string      `json:"metrics"`
		PID     int         `json:"pid"`
	}
	ready := struct {
		Event   string   `json:"event"`
		Regions []region `json:"regions"`
	}{Event: "ready"}
	for _, n := range nodes {
		ready.Regions = append(ready.Regions, region{
			n.Region, n.ID, "ws" + strings.TrimPrefix(n.http(), "http"), n.http(), n.http() + "/metrics", n.cmd.Process.Pid,
		})
	}
	if err := json.NewEncoder(stdout).Encode(ready); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "\nThe mesh is up. Open %s/?app in three windows, sign in as Alice, Bob and Chandra, and call.\nGuests meet in a room at %[1]s. The whole mesh is at %[1]s/console. Ctrl-C stops it.\n\n", nodes[0].http())
	return supervise(ctx, nodes, out)
}

// supervise waits until ctx ends or all nodes have ended. The other nodes continue when one ends, as in any mesh.
func supervise(ctx context.Context, nodes []*Node, out io.Writer) error {
	gone := make(chan *Node)
	for _, n := range nodes {
		go func() {
			<-n.exited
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
			_, _ = fmt.Fprintf(out, "node %s ended (%v); %d left\n", n.ID, n.err, left)
		}
	}
	return errors.New("dev: every node has ended")
}

func stopAll(nodes []*Node) {
	for _, n := range nodes {
		if n.cmd != nil && n.cmd.Process != nil {
			if osprocess.Stop(n.cmd.Process) != nil {
				_ = n.tether.Close() // ends a tethered node on systems without a signal for it
			}
		}
	}
	deadline := time.After(stopTimeout)
	for _, n := range nodes {
		if n.cmd == nil || n.cmd.Process == nil {
			continue
		}
		select {
		case <-n.exited:
		case <-deadline:
			_ = n.cmd.Process.Kill()
			<-n.exited
		}
	}
}

// waitReady returns when every node is ready and sees all others.
func waitReady(ctx context.Context, nodes []*Node) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, n := range nodes {
		for {
			err := askReady(ctx, n, len(nodes))
			if err == nil {
				break
			}
			select {
			case <-n.exited:
				return fmt.Errorf("dev: node %s ended before it was ready (%w): its log is above", n.ID, n.err)
			case <-ctx.Done():
				if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
					return fmt.Errorf("dev: node %s was not ready after %s: %w", n.ID, readyTimeout, err)
				}
				return nil
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}

func askReady(ctx context.Context, n *Node, members int) error {
	client := nodeapi.Client{HTTP: http.DefaultClient, Base: n.http()}
	if err := client.Send(ctx, http.MethodGet, "/readyz", nodeapi.Timeout, nil); err != nil {
		return err
	}
	var edges struct {
		Edges []json.RawMessage `json:"edges"`
	}
	if err := client.Send(ctx, http.MethodGet, "/v1/edges", nodeapi.Timeout, &edges); err != nil {
		return err
	}
	if len(edges.Edges) < members {
		return fmt.Errorf("sees %d of %d nodes", len(edges.Edges), members)
	}
	return nil
}
