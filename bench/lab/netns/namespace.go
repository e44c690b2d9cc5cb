package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// Dir is the folder in which the ip command keeps named namespaces.
const Dir = "/var/run/netns"

const ipCommand = "ip"

// Namespace is a network namespace. It is safe for concurrent use.
type Namespace struct {
	name string
	life context.Context // ends with Kill
	end  context.CancelFunc
}

var made atomic.Uint64 // number of namespaces created by this process, used in their names

// New creates a namespace. Its name ends with label.
func New(label string) (*Namespace, error) {
	n := &Namespace{name: fmt.Sprintf("%s%d.%s", ownPrefix(), made.Add(1), label)}
	n.life, n.end = context.WithCancel(context.Background())
	if err := run("netns", "add", n.name); err != nil {
		return nil, err
	}
	if err := n.IP("link set lo up"); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Name returns the name for ip netns exec.
func (n *Namespace) Name() string { return n.name }

// Path returns the namespace's file.
func (n *Namespace) Path() string { return filepath.Join(Dir, n.name) }

// Command is like exec.CommandContext, inside the namespace. The process leads its own process group, which is killed when ctx
// ends. It is also killed when this process dies or the namespace is closed.
func (n *Namespace) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	// Closing kills the processes in the namespace, but one that is just starting may not have entered it yet.
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(n.life, cancel)
	cmd := exec.CommandContext(ctx, ipCommand, append([]string{"netns", "exec", n.name, name}, args...)...) // #nosec G204 -- its purpose
	ownGroup(cmd)
	return cmd
}

// Do calls f on this goroutine while its thread is in the namespace: sockets opened by f stay there. Goroutines started by f are
// not in the namespace. It returns f's error, or the reason why the namespace could not be entered.
func (n *Namespace) Do(f func() error) error { return inside(n.Path(), f) }

// IP runs ip(8) commands in the namespace, one per line, each without the word ip. It stops at the first error.
func (n *Namespace) IP(lines string) error {
	cmd := exec.CommandContext(context.Background(), ipCommand, "-n", n.name, "-batch", "-") // #nosec G204 -- a name of ours
	cmd.Stdin = strings.NewReader(lines + "\n")
	return output(cmd)
}

// Take moves an interface of this process's namespace into n under a new name.
func (n *Namespace) Take(device, name string) error {
	return run("link", "set", "dev", device, "netns", n.name, "name", name)
}

// Kill ends all processes inside, and any that Command starts later.
func (n *Namespace) Kill() {
	n.end()
	killInside(n.name)
}

// Close ends all processes inside and removes the namespace. It is idempotent.
func (n *Namespace) Close() error {
	n.Kill()
	if _, err := os.Stat(n.Path()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return run("netns", "del", n.name)
}

// run calls the ip command. The error contains its output.
func run(args ...string) error {
	return output(exec.CommandContext(context.Background(), ipCommand, args...)) // it ends by itself
}

func output(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("netns: %s: %w: %s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
