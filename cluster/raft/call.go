package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	minRetry    = 20 * time.Millisecond
	maxRetry    = 300 * time.Millisecond
	viewCatchUp = time.Second // maximum wait for the local view to reflect a completed call
)

// Claim opens a room with candidate as its owner. If the room is open already, it returns the existing entry and existing = true.
// id, created and digest are stored in a new entry. After it returns, Lookup knows the entry, unless this node's view is more than
// a second behind.
//
// Like Release and Reassign it waits for Run to start, and retries across changes of the leader until ctx ends. It returns
// ErrTableFull, an error wrapping ErrInvalid, ErrClosed after Run has ended, or ErrNoLeader joined with ctx's error.
func (o *Ownership) Claim(
	ctx context.Context, room mesh.RoomName, id mesh.RoomID, candidate mesh.NodeID, created time.Time, digest string,
) (Entry, bool, error) {
	return o.claim(ctx, command{kind: opClaim, room: room, id: id, node: candidate, created: created, digest: digest})
}

func (o *Ownership) claim(ctx context.Context, c command) (Entry, bool, error) {
	start := time.Now()
	a, err := o.call(ctx, c)
	if err != nil {
		return Entry{}, false, err
	}
	o.m.claimSeconds.Observe(time.Since(start).Seconds())
	if a.existing || a.index == 0 {
		o.waitForView(ctx, func(v *view) bool { return v.epoch >= a.entry.Epoch })
		if e, ok := o.view.lookup(c.room); ok && e.Epoch == a.entry.Epoch {
			a.entry = e // including the settings, which answers omit
		}
		return a.entry, a.existing, nil
	}
	a.entry.Settings = c.settings
	o.view.learn(a.entry, a.index)
	return a.entry, false, nil
}

// Release closes the room with the given epoch. Releasing a room that is not open succeeds. It returns a *StaleEpochError
// (ErrStaleEpoch) if the room has another epoch, otherwise errors like Claim.
func (o *Ownership) Release(ctx context.Context, room mesh.RoomName, epoch uint64) error {
	a, err := o.call(ctx, command{kind: opRelease, room: room, epoch: epoch})
	if err != nil {
		return err
	}
	over := func(e Entry) bool { return e.Epoch == 0 || e.Epoch > epoch }
	o.waitForView(ctx, func(v *view) bool {
		return v.index >= a.index || over(v.claimed[room].entry) && over(v.entries[room])
	})
	return nil
}

// Reassign gives the room with the given epoch to another node, under a new epoch. It returns a *StaleEpochError (ErrStaleEpoch) if
// the room has another epoch or is not open, ErrOwnerAlive if the leader considers the owner alive and the caller is not the owner
// itself, otherwise errors like Claim.
func (o *Ownership) Reassign(ctx context.Context, room mesh.RoomName, epoch uint64, to mesh.NodeID) (Entry, error) {
	a, err := o.call(ctx, command{kind: opReassign, room: room, epoch: epoch, node: to})
	if err != nil {
		return Entry{}, err
	}
	o.waitForView(ctx, func(v *view) bool { return v.epoch >= a.entry.Epoch })
	return a.entry, nil
}

// Spend records one use of a join token for the whole mesh. It returns ErrTokenSpent if the token has no uses left, ErrTableFull if
// too many uses are recorded, otherwise errors like Claim.
func (o *Ownership) Spend(ctx context.Context, use TokenUse) error {
	_, err := o.call(ctx, command{kind: opSpend, use: use})
	return err
}

// Lookup returns the room's entry as known to this node. It does not block and may lag behind the group.
func (o *Ownership) Lookup(room mesh.RoomName) (Entry, bool) { return o.view.lookup(room) }

// Entries returns all entries known to this node, sorted by room name.
func (o *Ownership) Entries() []Entry { return o.view.all() }

// Watch calls fn for every existing entry, and then for every change of the local view, in order. All watchers share one goroutine,
// which holds no lock: fn may call any method, but should return quickly. Calls start with Run and end when Run returns. A call may
// be in progress while cancel returns, but none starts later.
func (o *Ownership) Watch(fn func(Event)) (cancel func()) { return o.view.watch(fn) }

func (o *Ownership) waitForView(ctx context.Context, done func(*view) bool) {
	ctx, cancel := context.WithTimeout(ctx, viewCatchUp)
	defer cancel()
	o.view.waitFor(ctx, done)
}

// call has the leader execute c, and retries until that succeeds or ctx ends.
func (o *Ownership) call(ctx context.Context, c command) (answer, error) {
	if err := c.validate(); err != nil {
		return answer{}, err
	}
	select {
	case <-o.begun:
	case <-ctx.Done():
		return answer{}, fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
	}
	leave, err := o.enter(ctx, c)
	if err != nil {
		return answer{}, fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	defer leave()
	var last error
	var hint mesh.NodeID
	unsure := false // an earlier attempt may have been executed although its answer was lost
	backoff := wait.Backoff{Min: minRetry, Max: maxRetry}
	for attempt := 0; ; attempt++ {
		a, err := o.attempt(ctx, c, hint, attempt)
		switch {
		case errors.Is(err, ErrClosed), errors.Is(err, ErrInvalid):
			return answer{}, err
		case err != nil:
			last, hint, unsure = err, "", true
		default:
			if a.leader == "" || a.leader == hint {
				hint = ""
			} else {
				hint = a.leader
			}
			unsure = unsure || a.code == ownershippb.Code_CODE_UNAVAILABLE
			done, err := conclude(c, a)
			if errors.Is(err, ErrTableFull) && c.room != "" {
				return a, cmp.Or(o.checkSpace(c), errNoSpace)
			}
			if done {
				// A room opened by an earlier attempt of this call does not count as existing.
				mine := unsure && a.entry.Owner == c.node && a.entry.ID == c.id && a.entry.previousEpoch == 0
				a.existing = a.existing && !mine
				return a, err
			}
			last = err
		}
		redirected := hint != "" && attempt < 3 // the answer names the leader: ask it at once
		if ctx.Err() != nil || !redirected && !backoff.Wait(ctx) {
			return answer{}, fmt.Errorf("%w: %w", errors.Join(ErrNoLeader, last), ctx.Err())
		}
	}
}

// conclude reports whether an answer ends a call, and with which error.
func conclude(c command, a answer) (done bool, err error) {
	switch a.code {
	case ownershippb.Code_CODE_OK:
		if c.kind != opRelease && a.entry.Room != c.room {
			return false, errors.New("ownership: answer for a different room")
		}
		return true, nil
	case ownershippb.Code_CODE_STALE_EPOCH:
		return true, &StaleEpochError{Current: a.entry}
	case ownershippb.Code_CODE_OWNER_ALIVE:
		return true, ErrOwnerAlive
	case ownershippb.Code_CODE_TABLE_FULL:
		return true, ErrTableFull
	case ownershippb.Code_CODE_TOKEN_SPENT:
		return true, ErrTokenSpent
	case ownershippb.Code_CODE_INVALID:
		return true, fmt.Errorf("%w: rejected by the leader", ErrInvalid)
	default:
		return false, fmt.Errorf("ownership: %s", a.code)
	}
}

// attempt sends the command to one node: the hinted one, the known leader, or live members in turn.
func (o *Ownership) attempt(ctx context.Context, c command, hint mesh.NodeID, attempt int) (answer, error) {
	r, _, err := o.running()
	if err != nil {
		return answer{}, err
	}
	target := hint
	if target == "" {
		target = o.group(r).leader
	}
	// A leader that does not answer may be gone: every third attempt asks another node.
	if target == "" || attempt%3 == 2 {
		target = o.nextMember(attempt)
	}
	ctx, cancel := context.WithTimeout(ctx, o.cfg.RequestTimeout)
	defer cancel()
	if target == o.self {
		return o.submit(ctx, o.self, c)
	}
	resp, err := o.ask(ctx, target, &ownershippb.Request{
		Version: wireVersion, ClusterId: o.clusterID(), Body: &ownershippb.Request_Command{Command: commandToProto(c)},
		Traceparent: trace.FromContext(ctx).Parent(),
	})
	if err != nil {
		return answer{}, err
	}
	return answerFromProto(resp)
}

// answerFromProto converts a node's answer to a command and checks it.
func answerFromProto(resp *ownershippb.Response) (a answer, err error) {
	g := groupFromProto(resp.GetGroup())
	a = answer{
		code: resp.GetCode(), existing: resp.GetExisting(), index: resp.GetIndex(),
		group: g, leader: g.leader, cluster: resp.GetGroup().GetClusterId(),
	}
	if m := resp.GetEntry(); m != nil {
		if a.entry, err = entryFromProto(m); err != nil {
			return answer{}, err
		}
	}
	return a, nil
}

// nextMember returns the live members that know the group, and this node, in turn.
func (o *Ownership) nextMember(attempt int) mesh.NodeID {
	ids := []mesh.NodeID{o.self}
	cluster := o.clusterID()
	for _, m := range o.others() {
		if cluster != "" && m.RaftCluster == cluster {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids[attempt%len(ids)]
}

// probe asks a node for its knowledge of the group.
func (o *Ownership) probe(ctx context.Context, peer mesh.NodeID) (*ownershippb.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, o.cfg.RequestTimeout)
	defer cancel()
	resp, err := o.ask(ctx, peer, &ownershippb.Request{
		Version: wireVersion, ClusterId: o.clusterID(), Body: &ownershippb.Request_Probe{Probe: &ownershippb.Probe{}},
	})
	if err != nil {
		return nil, err
	}
	return resp.GetGroup(), nil
}

// ask sends a request and reads the response.
func (o *Ownership) ask(ctx context.Context, peer mesh.NodeID, req *ownershippb.Request) (*ownershippb.Response, error) {
	s, err := o.open(ctx, peer, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = s.Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	resp, err := readResponse(s)
	if err != nil {
		return nil, fmt.Errorf("ownership: answer of %s: %w", peer, err)
	}
	return resp, nil
}

func readResponse(r io.Reader) (*ownershippb.Response, error) {
	resp := &ownershippb.Response{}
	if err := meshnet.ReadMessage(r, maxResponseBytes, resp); err != nil {
		return nil, err
	}
	if resp.GetVersion() == 0 {
		return nil, errVersion
	}
	return resp, nil
}

// open opens a stream of the service and sends the request.
func (o *Ownership) open(ctx context.Context, peer mesh.NodeID, req *ownershippb.Request) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, o.cfg.RequestTimeout)
	defer cancel()
	s, err := o.deps.Net.OpenService(ctx, peer, serviceName)
	if err != nil {
		return nil, fmt.Errorf("ownership: ask %s: %w", peer, err)
	}
	deadline, _ := ctx.Deadline()
	req.Protocol = mesh.Protocol
	err = errors.Join(s.SetDeadline(deadline), meshnet.WriteMessage(s, req), s.SetDeadline(time.Time{}))
	if err != nil {
		_ = s.Close() // the first error is more informative
		return nil, fmt.Errorf("ownership: ask %s: %w", peer, err)
	}
	return s, nil
}
