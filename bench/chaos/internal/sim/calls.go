package sim

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// callInfo is a call as the API shows it.
type callInfo struct {
	ID, State, Room, Outcome string
	Token                    string    `json:"participant_token"`
	AnsweredAt               time.Time `json:"answered_at"`
}

// call is a call whose start was acknowledged.
type call struct {
	callInfo
	caller   string
	started  reply
	answered atomic.Bool // acknowledged too
}

// inbox is a connected device.
type inbox struct {
	rang  chan struct{}
	close context.CancelFunc
}

// openInbox connects a user's device. One that cannot connect never rings.
func (r *run) openInbox(ctx context.Context, n *node, user string) inbox {
	ctx, cancel := context.WithCancel(ctx)
	in := inbox{make(chan struct{}, 1), cancel}
	conn, err := r.dial(ctx, n, "/v1/inbox?device=phone", r.sign(defaultKey, user, token.Grant{}))
	r.logf("%s opens the inbox of %s: error %v", n.life.Load().ID, user, err)
	if err != nil {
		return in
	}
	r.wg.Go(func() {
		defer func() { _ = conn.CloseNow() }()
		for {
			var m struct{ Type, ID string }
			if wsjson.Read(ctx, conn, &m) != nil || m.ID != "" && wsjson.Write(ctx, conn, object{"type": "ack", "id": m.ID}) != nil {
				return
			}
			if m.Type == "ring" {
				r.logf("the device of %s rings: %s", user, m.ID)
				wait.Wake(in.rang)
			}
		}
	})
	wait.For(ctx, time.Second) // for the user's homes to hear of it
	return in
}

func (in inbox) rings() bool {
	select {
	case <-in.rang:
		return true
	case <-time.After(spreadWithin):
		return false
	}
}

// dial opens a WebSocket.
func (r *run) dial(ctx context.Context, n *node, path, jwt string) (*websocket.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	url := "ws://" + r.world.Addr(n.slot).String() + path
	options := &websocket.DialOptions{HTTPClient: r.client, HTTPHeader: http.Header{"Authorization": {"Bearer " + jwt}}}
	conn, res, err := websocket.Dial(ctx, url, options) //nolint:bodyclose // the library does
	if res != nil && res.StatusCode == http.StatusInternalServerError {
		r.violate(ruleStatus, "%s at %s, %s: 500", path, n.life.Load().ID, clock(time.Now()))
	}
	return conn, err
}

// startCall returns the call, or nil if it was not acknowledged.
func (r *run) startCall(ctx context.Context, n *node, caller, callee string) (*call, reply) {
	c := &call{caller: caller, started: r.change(ctx, n, ruleCall, r.asUser(caller, http.MethodPost, "/v1/calls", object{"to": []string{callee}}))}
	if !c.started.decode(&c.callInfo) {
		return nil, c.started
	}
	r.locked(func() { r.calls = append(r.calls, c) })
	r.webhooks.expect("call_ended", c.Room)
	return c, c.started
}

func (r *run) act(ctx context.Context, n *node, c *call, user, verb string) reply {
	return r.change(ctx, n, ruleCall, r.asUser(user, http.MethodPost, "/v1/calls/"+c.ID+"/"+verb, object{}))
}

// call is a call of two. It is declined, or answered and hung up; a hang-up that fails is not repeated.
func (a *actor) call(ctx context.Context) {
	caller, callee := a.newName("caller"), a.newName("callee")
	in := a.openInbox(ctx, a.anyNode(), callee)
	defer in.close()
	c, answer := a.startCall(ctx, a.anyNode(), caller, callee)
	if (c == nil || !in.rings()) && !a.faulty.Load() {
		a.violate(ruleCall, "without a fault, %s does not ring: %v", callee, answer)
	}
	if c == nil {
		return
	}
	if a.oneIn(2) {
		defer a.join(ctx, a.anyNode(), c.Room, c.Token).leave()
	}
	if a.pause(); a.oneIn(4) {
		a.act(ctx, a.anyNode(), c, callee, "decline")
		return
	}
	c.answered.Store(a.act(ctx, a.anyNode(), c, callee, "accept").ok())
	a.linger()
	a.act(ctx, a.anyNode(), c, caller, "leave")
}

// block is a user who blocks another, with or without a connected device.
func (a *actor) block(ctx context.Context) {
	carol, bob := a.newName("carol"), a.newName("bob")
	if !a.change(ctx, a.anyNode(), ruleBlock, a.asUser(carol, http.MethodPut, "/v1/users/me", object{"blocked": []string{}})).ok() {
		return
	}
	if a.oneIn(2) {
		defer a.openInbox(ctx, a.anyNode(), carol).close()
	}
	var tries atomic.Uint64
	g := a.addRegister(&register{
		rule: ruleBlock, name: bob + " calling " + carol,
		read: func(ctx context.Context, n *node) (string, reply) {
			var user struct{ Blocked []string }
			switch answer := a.poll(ctx, n, a.asUser(carol, http.MethodGet, "/v1/users/me", nil)); {
			case !answer.decode(&user):
				return "", answer
			case slices.Contains(user.Blocked, bob):
				return denied, answer
			default:
				return allowed, answer
			}
		},
		try: func(ctx context.Context, n *node) (string, reply) {
			device := actor{run: a.run, dice: newDice(a.Seed, tries.Add(1))}
			in := a.openInbox(ctx, device.anyNode(), carol)
			defer in.close()
			c, answer := a.startCall(ctx, n, bob, carol)
			if c == nil {
				return "", answer
			}
			defer a.send(ctx, n, a.asUser(bob, http.MethodPost, "/v1/calls/"+c.ID+"/leave", nil))
			if in.rings() {
				return allowed, answer
			}
			return "", answer
		},
	}, allowed)
	a.pause()
	a.write(ctx, a.anyNode(), g, denied, a.asUser(carol, http.MethodPut, "/v1/users/me", object{"blocked": []string{bob}}))
	a.linger()
}

// checkCalls requires that every node has each call once in its caller's history, with its answer and the same end.
func (r *run) checkCalls(ctx context.Context) findings {
	return checkEach(r.calls, func(c *call) (found findings) {
		var outcome string
		for _, n := range r.nodes {
			var page struct{ Calls []callInfo }
			a := r.poll(ctx, n, r.asUser(c.caller, http.MethodGet, "/v1/calls?limit=100", nil))
			ok := a.decode(&page)
			got := slices.DeleteFunc(page.Calls, func(o callInfo) bool { return o.ID != c.ID })
			switch what := c.ID + " (started at " + string(c.started.node) + ", " + clock(c.started.end) + ")"; {
			case !ok:
				found.add(ruleCall, "the history cannot be read at %s: %v", a.node, a)
			case len(got) != 1:
				found.add(ruleCall, "%s is %d times in the history at %s", what, len(got), a.node)
			case got[0].State != "ended":
				found.add(ruleCall, "%s is still %s at %s", what, got[0].State, a.node)
			case c.answered.Load() && got[0].AnsweredAt.IsZero():
				found.add(ruleCall, "%s was answered, but is %s without an answer at %s", what, got[0].Outcome, a.node)
			case outcome != "" && got[0].Outcome != outcome:
				found.add(ruleCall, "%s is %s at n1, but %s at %s", what, outcome, got[0].Outcome, a.node)
			default:
				outcome = got[0].Outcome
				continue
			}
			break
		}
		return found
	})
}
