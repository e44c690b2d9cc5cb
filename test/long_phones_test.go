//go:build long

package test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// phones are users of the calls API. One on each node rings one on the next node again and again, who declines.
type phones struct {
	mesh    *processes
	ringers []*ringer
	refused atomic.Int64 // requests that got status 503, and were repeated

	mu    sync.Mutex
	calls []*placedCall // guarded by mu
}

// ringer is a pair of users that ring without end.
type ringer struct {
	from, to *phone
	rings    atomic.Int64
	failed   atomic.Bool
	stop     func()
}

// phone is a user with one device, whose inbox is at its home if that node was in service when it connected.
type phone struct {
	*phones
	user, token string
	home        int

	inbox    atomic.Pointer[websocket.Conn] // nil while it is not connected
	messages sync.Map                       // "ring CALL", "ended CALL"
}

// placedCall is a call that the mesh has taken.
type placedCall struct {
	ID, Room, State, Outcome string
	Token                    string `json:"participant_token"`
	Metadata                 string // only a release that sends webhooks for calls returns it

	from, to *phone
	want     string // the outcome
}

func startPhones(t *testing.T, m *processes) *phones {
	p := &phones{mesh: m}
	for i := range m.nodes {
		r := &ringer{from: p.connect(t, fmt.Sprint("caller-", i), i), to: p.connect(t, fmt.Sprint("callee-", i), (i+1)%len(m.nodes))}
		r.stop = repeat(t, 500*time.Millisecond, func() {
			if r.failed.Load() {
				return
			}
			c, err := r.from.ring(t, r.to, "declined")
			if err == nil {
				_, err = c.end(t, r.to, "decline")
			}
			if err == nil {
				r.rings.Add(1)
			} else if t.Context().Err() == nil {
				t.Errorf("%s %s rings %s: %v", time.Now().Format("15:04:05.000"), r.from.user, r.to.user, err)
				r.failed.Store(true)
			}
		})
		p.ringers = append(p.ringers, r)
	}
	p.awaitRings(t)
	return p
}

// connect creates a user, and keeps its inbox open.
func (p *phones) connect(t *testing.T, user string, home int) *phone {
	d := &phone{phones: p, user: user, token: userToken(t, user), home: home}
	require.NoError(t, d.do(t, "PUT", "/v1/users/me", "{}", nil))
	repeat(t, 20*time.Millisecond, func() { d.listen(t.Context()) })
	require.Eventually(t, func() bool { return d.inbox.Load() != nil }, patience(t), 10*time.Millisecond, "the inbox of %s", user)
	return d
}

// listen notes and acknowledges messages until the connection ends.
func (d *phone) listen(ctx context.Context) {
	conn, _, err := websocket.Dial(ctx, d.mesh.pick(d.home).url+"/v1/inbox?device=phone&access_token="+d.token, nil)
	if err != nil {
		return
	}
	defer func() { _ = conn.CloseNow() }()
	d.inbox.Store(conn)
	defer d.inbox.Store(nil)
	for {
		var m struct {
			Type, ID string
			Call     struct{ ID string }
		}
		if wsjson.Read(ctx, conn, &m) != nil {
			return
		}
		d.messages.Store(m.Type+" "+m.Call.ID, true)
		if m.ID != "" && wsjson.Write(ctx, conn, map[string]string{"type": "ack", "id": m.ID}) != nil {
			return
		}
	}
}

// await waits for a message about a call.
func (d *phone) await(t *testing.T, message string, c *placedCall) error {
	ctx, cancel := context.WithTimeout(t.Context(), patience(t))
	defer cancel()
	for wait.For(ctx, 10*time.Millisecond) {
		if _, ok := d.messages.Load(message + " " + c.ID); ok {
			return nil
		}
	}
	return fmt.Errorf("%s got no %q of call %s", d.user, message, c.ID)
}

// do sends a request to a node that is in service, and repeats it while the answer is status 503.
func (d *phone) do(t *testing.T, method, path, body string, into any) error {
	ctx, cancel := context.WithTimeout(t.Context(), patience(t))
	defer cancel()
	for {
		n := d.mesh.pick(d.home)
		n.requests.RLock()
		if !n.inService.Load() {
			n.requests.RUnlock()
			continue
		}
		status, err := request(ctx, method, n.url+path, d.token, body, into)
		n.requests.RUnlock()
		if status != http.StatusServiceUnavailable || !wait.For(ctx, 200*time.Millisecond) {
			return err
		}
		if d.refused.Add(1) <= 10 {
			t.Logf("%s %s at %s: %v", time.Now().Format("15:04:05.000"), d.user, n.id, err)
		}
	}
}

// request sends a request. into gets the JSON of the answer, and may be nil.
func request(ctx context.Context, method, url, jwt, body string, into any) (status int, err error) {
	// A connection that is kept may be that of a node's former process.
	res, err := apiclient.Client{Token: jwt, Header: http.Header{"Connection": {"close"}}}.Do(ctx, method, url, body)
	switch {
	case err != nil:
	case res.Status >= http.StatusMultipleChoices:
		err = &apiclient.StatusError{Response: res, Method: method, URL: url}
	case into != nil:
		err = json.Unmarshal(res.Body, into)
	}
	return res.Status, err
}

// ring starts a call that is meant to have the outcome, and returns when it rings.
func (d *phone) ring(t *testing.T, to *phone, outcome string) (*placedCall, error) {
	c := &placedCall{from: d, to: to, want: outcome}
	if err := d.do(t, "POST", "/v1/calls", `{"to":["`+to.user+`"],"metadata":"upgrade"}`, c); err != nil {
		return nil, err
	}
	if c.Outcome != "" {
		return nil, fmt.Errorf("call %s does not ring: %s", c.ID, c.Outcome)
	}
	d.mu.Lock()
	d.calls = append(d.calls, c)
	d.mu.Unlock()
	return c, to.await(t, "ring", c)
}

// end lets a user end the call, and waits until the other has heard of it.
func (c *placedCall) end(t *testing.T, by *phone, action string) (after placedCall, err error) {
	if err := by.do(t, "POST", "/v1/calls/"+c.ID+"/"+action, "", &after); err != nil {
		return after, err
	}
	other := c.from
	if by == c.from {
		other = c.to
	}
	return after, other.await(t, "ended", c)
}

// accept answers the call, and returns the callee's token for its room.
func (c *placedCall) accept(t *testing.T) string {
	var after placedCall
	require.NoError(t, c.to.do(t, "POST", "/v1/calls/"+c.ID+"/accept", `{"device":"phone"}`, &after))
	require.Equal(t, "active", after.State)
	return after.Token
}

// hangUp ends a call that was answered.
func (c *placedCall) hangUp(t *testing.T) {
	after, err := c.end(t, c.to, "leave")
	require.NoError(t, err)
	require.Equal(t, "completed", after.Outcome)
}

// awaitRings waits until each pair has rung twice more.
func (p *phones) awaitRings(t *testing.T) {
	t.Helper()
	for _, r := range p.ringers {
		before := r.rings.Load()
		require.Eventually(t, func() bool { return r.rings.Load() >= before+2 || r.failed.Load() }, 2*patience(t), 10*time.Millisecond)
	}
}

// goHome makes the ringers' devices connect to a node again that is back in service.
func (p *phones) goHome(t *testing.T, node int) {
	for _, r := range p.ringers {
		for _, d := range []*phone{r.from, r.to} {
			if old := d.inbox.Load(); d.home == node && old != nil {
				_ = old.CloseNow()
				require.Eventually(t, func() bool { now := d.inbox.Load(); return now != nil && now != old }, patience(t), 10*time.Millisecond)
			}
		}
	}
}

// heldCalls go on while a node is replaced.
type heldCalls struct {
	ringing []*placedCall // two that began at the node, and one that rings a device there
	active  *placedCall   // began at the node
	people  []*person     // in the active call
}

// hold starts calls between users of a node and of another.
func (p *phones) hold(t *testing.T, node, other int) *heldCalls {
	var all []*placedCall
	for i, homes := range [][2]int{{node, other}, {node, other}, {other, node}, {node, other}} {
		from, to := p.connect(t, fmt.Sprintf("from-%d-%d", node, i), homes[0]), p.connect(t, fmt.Sprintf("to-%d-%d", node, i), homes[1])
		c, err := from.ring(t, to, "completed")
		require.NoError(t, err)
		all = append(all, c)
	}
	c := all[3]
	h := &heldCalls{ringing: all[:3], active: c, people: []*person{
		joinWith(t, p.mesh.name(t, node), c.Token, c.from.user, personOptions{}), joinWith(t, p.mesh.name(t, other), c.accept(t), c.to.user, personOptions{}),
	}}
	requireMedia(t, h.people...)
	return h
}

// answerOne answers and ends a call whose node is away. The active call goes on.
func (h *heldCalls) answerOne(t *testing.T) {
	h.ringing[0].accept(t)
	h.ringing[0].hangUp(t)
	h.ringing = h.ringing[1:]
	requireMedia(t, h.people...)
}

// finish answers the calls that still ring, and ends all.
func (h *heldCalls) finish(t *testing.T) {
	requireMedia(t, h.people...)
	h.active.hangUp(t)
	for _, p := range h.people {
		p.Disconnect()
	}
	for _, c := range h.ringing {
		c.accept(t)
		c.hangUp(t)
	}
}

func (p *phones) requireStored(t *testing.T) {
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var sum struct{ Calls int }
		_, err := request(t.Context(), "GET", p.mesh.pick(0).url+"/v1/statistics", testAdminToken, "", &sum)
		require.NoError(c, err)
		require.Equal(c, len(p.calls), sum.Calls, "calls in the database")
	}, patience(t), 200*time.Millisecond)
}

// finish stops ringing. Every call is in the history with its outcome, and the backend has the events of those that began on an upgraded node.
func (p *phones) finish(t *testing.T, hooks *hookLog) {
	for _, r := range p.ringers {
		r.stop()
	}
	stored := p.calls
	p.requireStored(t)
	announced := 0
	for _, c := range stored {
		var now placedCall
		require.NoError(t, c.to.do(t, "GET", "/v1/calls/"+c.ID, "", &now))
		assert.Equal(t, c.want, now.Outcome, "call %s of %s", c.ID, c.from.user)
		switch {
		case c.Metadata == "":
			continue
		case c.want == "completed":
			hooks.awaitOrder(t, "call "+c.Room, "call_ringing", "call_answered", "call_ended")
		default:
			hooks.awaitOrder(t, "call "+c.Room, "call_ringing", "call_ended")
		}
		announced++
	}
	require.NotZero(t, announced)
	t.Logf("%d calls, %d of them with webhooks; %d requests were repeated after status 503", len(stored), announced, p.refused.Load())
}
