// Package kvtest has a group in memory, for tests of the key-value store and its users.
package kvtest

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
)

// ErrNoQuorum is the error of a node that is cut off.
var ErrNoQuorum = errors.New("kvtest: no quorum")

// Group executes commands at once, and passes them to its nodes. It is safe for concurrent use.
type Group struct {
	mu      sync.Mutex
	id      string
	index   uint64
	table   kv.Table
	nodes   map[*Node]bool
	bytes   int
	refusal error
}

// NewGroup returns a group with an empty table, which is upgraded.
func NewGroup() *Group {
	g := NewGroup04()
	g.table.Upgraded = true
	return g
}

// NewGroup04 returns a group with an empty table in the format of release 0.4.
func NewGroup04() *Group { return &Group{id: rand.Text(), nodes: map[*Node]bool{}} }

// Commit executes a command.
func (g *Group) Commit(c kv.Command) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := errors.Join(g.refusal, c.Validate()); err != nil {
		return err
	}
	if _, err := g.table.Growth(c, 0); err != nil {
		return err
	}
	g.index, g.bytes = g.index+1, g.bytes+c.Size()
	changed, err := g.table.Apply(g.index, c)
	if !changed {
		c = kv.Command{}
	}
	for n := range g.nodes {
		if c.Upgrade {
			n.Reset(g.id, g.index, g.table.Clone())
		} else {
			n.Apply(g.id, g.index, c)
		}
	}
	return err
}

// Refuse makes all commands fail with an error, until it is called with nil.
func (g *Group) Refuse(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refusal = err
}

// Table returns a copy of the table.
func (g *Group) Table() *kv.Table {
	g.mu.Lock()
	defer g.mu.Unlock()
	return new(g.table.Clone())
}

// LogBytes returns the size of all commands so far.
func (g *Group) LogBytes() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bytes
}

// Node is a running store.
type Node struct {
	*kv.Store
	Stop func() // also called when the test ends

	mu       sync.Mutex
	group    *Group // nil while it is cut off
	caughtUp bool
}

// Start runs a store with its copy in a directory, or without one. It is in no group yet.
func Start(tb testing.TB, dir string) *Node {
	tb.Helper()
	n := new(Node)
	var err error
	n.Store, err = kv.New(nodeLog{n}, dir, slog.New(slog.DiscardHandler))
	require.NoError(tb, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.Stop = func() {
		n.Cut()
		cancel()
		running.Wait()
	}
	tb.Cleanup(n.Stop)
	return n
}

// Join makes the node catch up with a group, and returns it.
func (n *Node) Join(g *Group) *Node {
	n.Cut()
	n.set(nil, false)
	g.mu.Lock()
	g.nodes[n] = true
	n.Reset(g.id, g.index, g.table.Clone())
	g.mu.Unlock()
	n.set(g, true)
	n.Wake()
	return n
}

// Cut leaves the node without a quorum, until it joins again.
func (n *Node) Cut() {
	g, caughtUp := n.get()
	if n.set(nil, caughtUp); g != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.nodes, n)
	}
}

func (n *Node) get() (g *Group, caughtUp bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.group, n.caughtUp
}

func (n *Node) set(g *Group, caughtUp bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.group, n.caughtUp = g, caughtUp
}

type nodeLog struct{ node *Node }

func (l nodeLog) Commit(_ context.Context, c kv.Command) error {
	if g, _ := l.node.get(); g != nil {
		return g.Commit(c)
	}
	return ErrNoQuorum
}

func (l nodeLog) Sync(context.Context) error {
	if g, _ := l.node.get(); g == nil {
		return ErrNoQuorum
	}
	return nil
}

func (l nodeLog) CaughtUp() bool {
	_, caughtUp := l.node.get()
	return caughtUp
}
