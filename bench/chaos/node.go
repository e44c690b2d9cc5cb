package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

const (
	pollInterval   = 100 * time.Millisecond
	healthInterval = time.Second // of the name's health check, and its timeout
	requestTimeout = 5 * time.Second
)

// node is a server, through all its restarts.
type node struct {
	Server
	index   int
	run     *run
	addr    netip.AddrPort
	program *stage.Program
	mounted bool // its data folder is a file system of its own

	healthy atomic.Bool                // by the latest health check
	status  atomic.Pointer[api.Status] // the latest; nil if the node does not answer
}

func (n *node) host() string { return nodeHost(n.index) }

// start runs the node's program. If that fails, as it does when the run is interrupted, the node keeps the one that has ended.
func (n *node) start(command []string) error {
	program, err := n.run.stage.Start(n.host(), n.ID, logged(n.run.Logs, n.ID, command), func([]byte) {})
	if err == nil {
		n.program = program
	}
	return err
}

// logged returns a command that keeps the program's log in dir, unless that is empty. VERBOSE makes browsers write that of the SDK.
func logged(dir, name string, command []string) []string {
	if dir == "" {
		return command
	}
	return append([]string{"sh", "-c", `VERBOSE=1 exec "$@" 2>>"$0"`, filepath.Join(dir, name+".log")}, command...)
}

// stop sends a signal, and waits for the end of the process.
func (n *node) stop(sig os.Signal) error {
	err := n.program.Signal(sig)
	if err == nil {
		<-n.program.Done()
	}
	n.status.Store(nil)
	return err
}

func (n *node) ended() bool {
	select {
	case <-n.program.Done():
		return true
	default:
		return false
	}
}

// poll keeps the node's health and status up to date until ctx ends.
func (n *node) poll(ctx context.Context) {
	ready := map[bool]string{false: "/readyz", true: "/"}[n.run.Peer]
	for checked := (time.Time{}); wait.For(ctx, pollInterval); {
		limited, cancel := context.WithTimeout(ctx, healthInterval)
		if time.Since(checked) >= healthInterval {
			checked = time.Now()
			n.healthy.Store(n.request(limited, http.MethodGet, ready, "", "", nil) == nil)
		}
		if s := new(api.Status); !n.run.Peer && n.request(limited, http.MethodGet, "/v1/status", n.run.Secret, "", s) == nil {
			n.run.owners.note(s, time.Now())
			n.status.Store(s)
		} else {
			n.status.Store(nil)
		}
		cancel()
	}
}

// request sends a request to the node. into gets the JSON of the answer, or its text if it is a *string. It may be nil.
func (n *node) request(ctx context.Context, method, path, bearer, body string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := apiclient.Client{HTTP: n.run.client, Base: "http://" + n.addr.String(), Token: bearer}
	if err := client.Call(ctx, method, path, body, into); err != nil {
		return fmt.Errorf("%s: %w", n.ID, err)
	}
	return nil
}

// metric returns the value of a metric without labels.
func (n *node) metric(ctx context.Context, name string) (float64, error) {
	var text string
	if err := n.request(ctx, http.MethodGet, "/metrics", n.run.Secret, "", &text); err != nil {
		return 0, err
	}
	return apiclient.Metrics(text).Sum(name)
}

// unready returns why the node is not a working member of a whole mesh, or nil.
func (n *node) unready() error {
	s := n.status.Load()
	switch {
	case n.ended():
		return fmt.Errorf("%s has ended: %s", n.ID, n.program.Said())
	case !n.healthy.Load() || s == nil && !n.run.Peer:
		return fmt.Errorf("%s is not ready", n.ID)
	case n.run.Peer:
		return nil
	case s.Ownership.Leader == "" || len(s.Ownership.Voters) < 3:
		return fmt.Errorf("%s knows no leader of three voters", n.ID)
	case len(s.Nodes) < n.run.Nodes || slices.ContainsFunc(s.Nodes, func(o api.NodeStatus) bool { return o.State != "alive" || o.Draining }):
		return fmt.Errorf("%s does not know all nodes as alive", n.ID)
	}
	return nil
}

// awaitMesh waits until all nodes work.
func (r *run) awaitMesh(ctx context.Context) error {
	return until(ctx, time.Minute, func() error {
		var errs []error
		for _, n := range r.nodes {
			errs = append(errs, n.unready())
		}
		return errors.Join(errs...)
	})
}

// except returns the other nodes, beginning with the next.
func (r *run) except(n *node) []*node { return slices.Concat(r.nodes[n.index+1:], r.nodes[:n.index]) }
