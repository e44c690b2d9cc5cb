package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// actor plays stories, each with new names.
type actor struct {
	*run
	dice
	pace    time.Duration   // longest pause between two steps
	episode context.Context // no pauses after its end
}

// startWorkload plays stories until stop is called, which waits for their ends. A long episode has no more of them than a short one.
func (r *run) startWorkload(ctx context.Context, length time.Duration) (stop func()) {
	episode, cancel := context.WithCancel(ctx)
	stories := []func(*actor, context.Context){
		(*actor).manageRoom, (*actor).meet, (*actor).rotateKey, (*actor).manageProject, (*actor).block, (*actor).call, (*actor).probeRights,
		(*actor).signIn, (*actor).makeLink,
	}
	stream := r.names.Add(uint64(len(stories)))
	var wg sync.WaitGroup
	for _, story := range stories {
		stream++
		d, pace := newDice(r.Seed, stream), max(2*time.Second, length/20)
		wg.Go(func() { // Stories overlap, so that a request that hangs does not stop the workload.
			for more := true; more; more = wait.For(episode, pace+d.upTo(2*pace)) {
				a := &actor{run: r, dice: newDice(d.Uint64(), 0), pace: pace, episode: episode}
				wg.Go(func() { story(a, ctx) })
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func (a *actor) newName(kind string) string { return fmt.Sprint(kind, a.names.Add(1)) }

// pause waits between two steps of a story, sometimes not at all.
func (a *actor) pause() {
	if !a.oneIn(4) {
		wait.For(a.episode, a.upTo(a.pace))
	}
}

// linger is a long pause, in which faults can begin and end.
func (a *actor) linger() { wait.For(a.episode, a.upTo(5*a.pace)) }

// anyNode returns a node whose process runs, if there is one. It need not be ready, nor reach the others.
func (a *actor) anyNode() *node {
	for _, slot := range a.Perm(len(a.nodes)) {
		if n := a.nodes[slot]; n.life.Load().running() && !n.alone.Load() {
			return n
		}
	}
	return a.nodes[len(a.nodes)-1]
}

// probeRights tries rights that may have been taken away.
func (a *actor) probeRights(ctx context.Context) {
	rights := slices.DeleteFunc(a.allRegisters(), func(g *register) bool { return g.try == nil })
	var wg sync.WaitGroup
	for range min(2*len(rights), 16) {
		g := pick(a.dice, rights...)
		n, read := a.anyNode(), pick(a.dice, g.try, g.read)
		wg.Go(func() { a.probe(ctx, n, g, read) })
		wait.For(a.episode, a.pace/8)
	}
	wg.Wait()
}
