package sim

import (
	"os"
	"sync/atomic"
	"time"
)

// node is a slot of the mesh, through all restarts and replacements.
type node struct {
	slot int
	life atomic.Pointer[life] // the latest
	// alone is set while the founder may be a mesh of its own.
	alone atomic.Bool

	// held is set by the fault that has the node, which alone uses the fields below.
	held     atomic.Bool
	next     Machine
	replaced int
	stale    string // copy of the data directory from the episode's start
}

// life is one run of a node's process.
type life struct {
	Machine
	Process
	started  time.Time
	stopped  atomic.Pointer[time.Time] // by a fault
	diskLost atomic.Bool
	unsaved  atomic.Int64 // nanoseconds in which it could store no usage: it was the only node, and its disk was full
}

func (l *life) exited() bool {
	select {
	case <-l.Done():
		return true
	default:
		return false
	}
}

func (l *life) running() bool { return l.stopped.Load() == nil && !l.exited() }

func (r *run) start(n *node) {
	p, err := r.world.Start(n.next)
	if err != nil {
		r.violate(ruleNode, "%s does not start: %v", n.next.ID, err)
		return
	}
	r.logf("%s starts", n.next.ID)
	n.life.Store(&life{Machine: n.next, Process: p, started: time.Now()})
}

func (r *run) kill(n *node) {
	l := n.life.Load()
	if l.stopped.Load() != nil {
		return
	}
	r.requireAlive(l)
	l.stopped.Store(new(time.Now()))
	r.logf("%s is killed", l.ID)
	l.Kill()
	r.logf("%s is dead", l.ID)
}

// terminate stops a node as a service manager does.
func (r *run) terminate(n *node) {
	const stopWithin = DrainDeadline + time.Minute
	l := n.life.Load()
	r.requireAlive(l)
	r.logf("%s drains", l.ID)
	l.Terminate()
	select {
	case <-l.Done():
		l.stopped.Store(new(time.Now()))
		r.logf("%s has stopped", l.ID)
	case <-time.After(stopWithin):
		r.violate(ruleNode, "%s still runs %v after SIGTERM", l.ID, stopWithin)
		r.kill(n)
	}
}

func (r *run) requireAlive(l *life) {
	if l.stopped.Load() == nil && l.exited() {
		r.violate(ruleNode, "%s has ended by itself: %s", l.ID, l.Said())
	}
}

func (r *run) newDisk() string {
	dir, err := os.MkdirTemp(r.Dir, "disk")
	if r.must(err) && r.Has(FullDisk) && r.must(mountDisk(dir)) {
		r.locked(func() { r.mounts = append(r.mounts, dir) })
	}
	return dir
}

func (r *run) copyDisk(from string) string {
	to := r.newDisk()
	r.must(os.CopyFS(to, os.DirFS(from)))
	return to
}
