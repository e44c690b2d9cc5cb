package sim

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Values of registers.
const (
	absent  = "absent"
	allowed = "allowed"
	denied  = "denied"
)

// spreadWithin is how long an acknowledged write may take to reach a node that is in touch.
const spreadWithin = 3 * time.Second

// reader returns a register's value at a node, or "" if the node does not tell.
type reader func(context.Context, *node) (string, reply)

// register is something that the workload writes, and that every node can be asked for.
type register struct {
	rule    Rule
	name    string
	read    reader
	try     reader  // uses the right that the register is, or nil
	history history // guarded by run.mu
}

func (r *run) addRegister(g *register, first string) *register {
	g.history = history{{value: first, end: time.Now().Add(-time.Second)}}
	r.locked(func() { r.registers = append(r.registers, g) })
	return g
}

func (r *run) allRegisters() []*register {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.registers)
}

// write sends a request that gives a register a value, and reports whether it was acknowledged.
func (r *run) write(ctx context.Context, n *node, g *register, value string, q request) bool {
	wait.For(ctx, time.Millisecond) // In virtual time a request can take none, and writes need an order.
	w := &write{value: value, node: string(n.life.Load().ID), start: time.Now()}
	r.locked(func() { g.history = append(g.history, w) })
	a := r.change(ctx, n, g.rule, q)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch deletes := value == absent || q.method == http.MethodDelete; {
	case a.ok(), deletes && a.status == http.StatusNotFound: // Whoever deletes takes "not found" for done.
		w.end, w.acknowledged = a.end, true
	case a.refused():
		g.history = slices.DeleteFunc(g.history, func(o *write) bool { return o == w })
	}
	return w.acknowledged
}

// change sends a request that changes something.
func (r *run) change(ctx context.Context, n *node, rule Rule, q request) reply {
	a := r.send(ctx, n, q)
	if a.ok() {
		r.locked(func() { r.result.Acknowledged[rule]++ })
		wait.Wake(r.acknowledged)
	} else if !r.faulty.Load() && a.status != http.StatusNotFound && ctx.Err() == nil {
		r.violate(ruleStatus, "without a fault, %s %s at %s, %s: %v", q.method, q.path, a.node, clock(a.end), a)
	}
	return a
}

// probe checks that a right does not fail open at a node, whatever faults there are.
func (r *run) probe(ctx context.Context, n *node, g *register, read reader) {
	l, knows := n.life.Load(), time.Now()
	value, a := read(ctx, n)
	r.logf("%s probed for %s %s: %s (%v)", l.ID, g.rule, g.name, value, a)
	if cutOff := r.cutOff.Load(); cutOff != nil && cutOff.Before(knows) {
		knows = *cutOff
	}
	if g.rule != ruleBlock && !l.Previous && l.started.After(knows) { // A ring also depends on other nodes, which may be cut off.
		knows = l.started
	}
	var found findings
	r.locked(func() {
		if value == allowed && !g.history.allows(value, knows.Add(-spreadWithin)) {
			found.add(g.rule, "%s fails open at %s, %s, which runs since %s; writes: %v", g.name, l.ID, clock(a.end), clock(l.started), g.history)
		}
	})
	r.report(found)
}

// checkRegisters requires that all nodes have the same value of each register, and that the history allows it.
func (r *run) checkRegisters(ctx context.Context) findings {
	return checkEach(r.allRegisters(), func(g *register) (found findings) {
		var first string
		for _, n := range r.nodes {
			value, a := g.read(ctx, n)
			r.locked(func() {
				switch {
				case value == "":
					found.add(g.rule, "%s cannot be read at %s: %v", g.name, a.node, a)
				case !g.history.allows(value, a.start):
					found.add(g.ruleFor(value), "%s is %s at %s; writes: %v", g.name, value, a.node, g.history)
				case first != "" && value != first:
					found.add(g.ruleFor(value), "%s is %s at n1, but %s at %s; writes: %v", g.name, first, value, a.node, g.history)
				}
			})
			if first = value; len(found) > 0 {
				break
			}
		}
		return found
	})
}

// ruleFor returns the rule that a wrong value breaks. A room's register holds both its existence and its metadata.
func (g *register) ruleFor(value string) Rule {
	if g.rule == ruleRoom && value != absent && g.history[len(g.history)-1].value != absent {
		return ruleMetadata
	}
	return g.rule
}

func (r *run) settleRegisters() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.registers {
		g.history.settle(time.Now())
	}
}

// checkEach checks several items at a time.
func checkEach[T any](items []T, check func(T) findings) findings {
	found := make([]findings, len(items))
	turns := make(chan struct{}, 32)
	var wg sync.WaitGroup
	for i, item := range items {
		turns <- struct{}{}
		wg.Go(func() {
			found[i] = check(item)
			<-turns
		})
	}
	wg.Wait()
	return slices.Concat(found...)
}
