package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

const (
	meetWithin   = 8 * time.Second
	recordedFor  = 500 * time.Millisecond // at least, before the fault
	meetAttempts = 4
	wholeWithin  = 30 * time.Second
	wholeFor     = 700 * time.Millisecond // a call must stay whole this long
)

// The callers. The first two are at home, on the victim.
const (
	withHelper = iota
	plain
	firstOther
	secondOther
	late // joins during some faults
)

func identityOf(who int) mesh.Identity { return mesh.Identity(fmt.Sprint("caller-", who)) }

func isCaller(identity string) bool { return strings.HasPrefix(identity, "caller-") }

// trial is the state of one trial.
type trial struct {
	*run
	Trial
	number int
	room   string
	victim *node
	others []*node // the nodes of the other callers
	spare  []*node // nodes without callers that the fault uses
}

func (r *run) trial(ctx context.Context, number int, s step) (Trial, error) {
	f, _ := faultNamed(s.fault)
	t := &trial{run: r, number: number, room: fmt.Sprint("chaos-", number+1), victim: r.nodes[s.victim], others: r.except(r.nodes[s.victim])}
	t.Trial = Trial{Fault: s.fault, Victim: t.victim.ID}
	if err := r.awaitMesh(ctx); err != nil {
		return t.Trial, err
	}
	if f.prepare != nil {
		if err := f.prepare(ctx, t); err != nil {
			return t.Trial, err
		}
	}
	if err := t.meetUntilMeasurable(ctx); err != nil {
		return t.Trial, err
	}
	if f.gather != nil {
		if err := f.gather(ctx, t); err != nil {
			return t.Trial, err
		}
	}
	finish := t.backend.accompany(ctx, t)
	wait.For(ctx, recordedFor+s.delay)
	before, err := r.askBoth(ctx, command{Do: "look", Restart: true})
	if err != nil {
		return t.Trial, err
	}
	began := time.Now()
	t.backend.ring(ctx, t.others[0])
	if err := f.cause(ctx, t); err != nil {
		return t.Trial, err
	}
	ended := time.Now()
	t.LastMissing = ""
	after, whole, broken := t.awaitWhole(ctx, wholeWithin)
	if broken != nil {
		t.violate(broken)
	}
	t.Whole, t.NewOwner = milliseconds(whole.Sub(ended)), milliseconds(r.owners.firstAfter(t.room, began))
	stall, _ := r.watchdog.Stalls(began, time.Now())
	t.Stall = milliseconds(stall)
	t.evaluate(before, after)
	if r.Diagnose {
		t.Diagnosis = &Diagnosis{Room: t.room, Outages: after.outages()}
	}
	t.Violations = append(t.Violations, r.owners.takeConflicts()...)
	leaving := time.Now()
	if _, err := r.askBoth(ctx, command{Do: "leave"}); err != nil {
		return t.Trial, err
	}
	finish(after, leaving)
	if f.mend != nil {
		err = f.mend(ctx, t)
	}
	return t.Trial, errors.Join(err, ctx.Err())
}

func (t *trial) violate(err error) { t.Violations = append(t.Violations, err.Error()) }

// meetUntilMeasurable starts the call again if its sound cannot be measured, and counts that: in Chromium a stream now and then bypasses
// the transform that stamps it, or stops there.
func (t *trial) meetUntilMeasurable(ctx context.Context) error {
	for {
		if err := t.meet(ctx); err != nil {
			return err
		}
		_, _, err := t.awaitWhole(ctx, meetWithin)
		if err == nil || len(t.FalseStarts) == meetAttempts-1 || ctx.Err() != nil {
			return err
		}
		t.FalseStarts = append(t.FalseStarts, err.Error())
		if _, err := t.askBoth(ctx, command{Do: "leave"}); err != nil {
			return err
		}
	}
}

// meet lets the callers join, first the one whose node is to own the room.
func (t *trial) meet(ctx context.Context) error {
	if t.Peer { // it puts a room on any node, so the others come when it has been opened
		for _, n := range t.others {
			if err := n.stop(os.Interrupt); err != nil {
				return err
			}
		}
	}
	if err := t.join(ctx, t.home, withHelper, t.victim); err != nil {
		return err
	}
	if t.Peer {
		for _, n := range t.others {
			n.healthy.Store(false)
			if err := n.start(n.Command); err != nil {
				return err
			}
		}
		if err := t.awaitMesh(ctx); err != nil {
			return err
		}
	}
	home := make(chan error, 1)
	go func() { home <- t.join(ctx, t.home, plain, t.victim) }()
	return errors.Join(t.join(ctx, t.away, firstOther, t.others[0]), t.join(ctx, t.away, secondOther, t.others[len(t.others)-1]), <-home)
}

func (t *trial) join(ctx context.Context, b *driver, who int, n *node) error {
	jwt, err := stage.Token(t.Key, t.Secret, t.room, string(identityOf(who)), true, true)
	if err != nil {
		return err
	}
	c := command{Do: "join", Caller: who, Token: jwt}
	if c.URL, err = n.plainURL(ctx, jwt); err != nil {
		return err
	}
	if t.Native {
		c.Connections = nativeConnections(who)
	} else if who == withHelper && !t.Peer {
		c.URL, c.Helper = "ws://"+n.addr.String(), true
	}
	_, err = b.ask(ctx, c)
	return err
}

// awaitWhole waits until the call is whole for wholeFor, and returns since when it has been.
func (t *trial) awaitWhole(ctx context.Context, within time.Duration) (v view, since time.Time, err error) {
	since = time.Now()
	err = until(ctx, within, func() (err error) {
		if v, err = t.askBoth(ctx, command{Do: "look"}); err == nil {
			err = v.broken()
		}
		if err == nil && !t.Peer {
			err = disagreement(t.statuses(), t.room, v.ids())
		}
		if err != nil {
			since, t.LastMissing = time.Now(), err.Error()
		} else if time.Since(since) < wholeFor {
			err = errors.New("the call has only just become whole")
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		counted, _ := t.askBoth(ctx, command{Do: "explain"}) // err has the problem
		err = fmt.Errorf("%w (%s)", err, counted.Detail)
	}
	return v, since, err
}

// statuses returns those of the nodes that answer.
func (r *run) statuses() (all []*api.Status) {
	for _, n := range r.nodes {
		if s := n.status.Load(); s != nil {
			all = append(all, s)
		}
	}
	return all
}

// evaluate notes what the callers have noticed between two views.
func (t *Trial) evaluate(before, after view) {
	for _, s := range after.Streams {
		if s.Twice > 0 {
			t.Violations = append(t.Violations, fmt.Sprintf("caller %d got %d frames of caller %d's %s twice", s.To, s.Twice, s.From, s.Kind))
		}
		first, second := min(s.To, s.From), max(s.To, s.From)
		if second < firstOther || second == late {
			continue // both are at home: the gap would be the longer of theirs
		}
		gap := []*Gap{&t.Helper, &t.Plain, &t.Others}[min(first, firstOther)]
		if s.Kind == "audio" {
			gap.Audio = max(gap.Audio, s.Gap)
		} else {
			gap.Video = max(gap.Video, s.Gap)
		}
	}
	t.Kept = !slices.ContainsFunc(before.Callers, func(b caller) bool {
		return !slices.ContainsFunc(after.Callers, func(a caller) bool { return a.ID == b.ID && a.Ended == b.Ended })
	})
}

// stalled reports whether the machine itself may have caused a gap that is large for the trial's bounds.
func (t *Trial) stalled() bool {
	f, _ := faultNamed(t.Fault)
	return f.brief && t.Stall > milliseconds(machine.StallLimit)
}

func milliseconds(d time.Duration) float64 { return float64(d.Milliseconds()) }
