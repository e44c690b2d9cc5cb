package cascade

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// maxControlBytes bounds one control message. The largest is a FlowOpen with a long path.
const maxControlBytes = 32 << 10

var (
	errVersion   = errors.New("cascade: peer speaks no common version")
	errOutdated  = errors.New("cascade: the node runs a release before 0.4: upgrade all nodes to 0.4 first")
	errHandshake = errors.New("cascade: invalid answer to Hello")
)

// The node that first needs a link opens it: it sends Hello on a control stream and gets a Welcome. If both nodes do so
// at once, the node with the lower ID wins. It refuses the other's Hello, and the other accepts the winner's. If a link
// exists already, a Hello replaces it when the peer has a reason to open another one: its process was restarted, it had
// opened the old link itself, or the old link is not up. Lanes are always dialled by the node with the lower ID.

// handshake opens a control stream and a link on it. It returns nil, nil if a link that the peer opened has won
// meanwhile.
func (p *peer) handshake(ctx context.Context) (*link, error) {
	c := p.c
	s, err := c.deps.Net.OpenControl(ctx, p.id)
	if err != nil {
		return nil, err
	}
	l := newLink(p, s, randomID(), true)
	c.mu.Lock()
	if p.link != nil {
		c.mu.Unlock()
		l.abandon()
		return nil, nil
	}
	p.link = l
	c.mu.Unlock()
	stop := context.AfterFunc(ctx, l.abandon)
	welcome, err := exchange(s, &cascadepb.LinkMessage{Version: wire.Version, Body: &cascadepb.LinkMessage_Hello{
		Hello: &cascadepb.Hello{
			Version: wire.Version, MinVersion: wire.Version,
			Session: l.session, Instance: c.instance, Lanes: uint32(c.cfg.MaxLanes), Features: wire.Features,
		},
	}})
	if errors.Is(err, errOutdated) {
		c.warnOutdated(p.id)
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.link != l {
		l.abandon()
		return nil, nil
	}
	if err != nil {
		p.link = nil
		l.abandon()
		return nil, err
	}
	l.features.Store(c.features)
	l.establishLocked(welcome.GetInstance(), min(int(welcome.GetLanes()), c.cfg.MaxLanes))
	return l, nil
}

// exchange sends the Hello and returns the Welcome.
func exchange(s net.Conn, hello *cascadepb.LinkMessage) (*cascadepb.Welcome, error) {
	if err := meshnet.WriteMessage(s, hello); err != nil {
		return nil, err
	}
	var answer cascadepb.LinkMessage
	if err := meshnet.ReadMessage(s, maxControlBytes, &answer); err != nil {
		return nil, err
	}
	if lc := answer.GetLinkClose(); lc != nil {
		return nil, fmt.Errorf("cascade: peer refuses the link: %s", wire.CloseName(lc.GetReason()))
	}
	w := answer.GetWelcome()
	if w == nil || w.GetLanes() < 2 || w.GetLanes() > maxLanes {
		return nil, errHandshake
	}
	if w.GetVersion() != wire.Version {
		return nil, errVersion
	}
	if w.GetFeatures()&wire.Features != wire.Features {
		_ = meshnet.WriteMessage(s, wire.CloseMessage(cascadepb.CloseReason_CLOSE_REASON_VERSION)) // if this fails, the peer sees the end of the stream
		return nil, errOutdated
	}
	return w, nil
}

// warnOutdated logs that a node gets no link because of its release. Such a node tries again and again, so it is logged once a
// minute at most.
func (c *Cascade) warnOutdated(node mesh.NodeID) {
	if now, last := int64(c.now()), c.warnedAt.Load(); (last == 0 || now-last >= int64(time.Minute)) && c.warnedAt.CompareAndSwap(last, now) {
		c.log.Warn("link refused", "node", node, "err", errOutdated)
	}
}

// acceptControl serves a control stream that a peer opened, until its link ends.
func (c *Cascade) acceptControl(from mesh.NodeID, s net.Conn) {
	if !c.enter() {
		_ = s.Close() // nothing has been answered on it
		return
	}
	defer c.leave()
	_ = s.SetDeadline(time.Now().Add(c.cfg.OpenTimeout)) // if this fails, so does the read
	stop := context.AfterFunc(c.ctx, func() { _ = s.Close() })
	defer stop()
	var m cascadepb.LinkMessage
	if err := meshnet.ReadMessage(s, maxControlBytes, &m); err != nil {
		_ = s.Close()
		return
	}
	l, reason := c.admit(from, s, m.GetHello())
	if l == nil {
		_ = meshnet.WriteMessage(s, wire.CloseMessage(reason)) // if this fails, the peer sees the end of the stream
		_ = s.Close()
		return
	}
	err := meshnet.WriteMessage(s, &cascadepb.LinkMessage{Version: wire.Version, Body: &cascadepb.LinkMessage_Welcome{
		Welcome: &cascadepb.Welcome{
			Version: wire.Version, Instance: c.instance, Lanes: uint32(l.lanes), Features: wire.Features,
		},
	}})
	if err != nil {
		l.cancel(err)
	}
	_ = s.SetDeadline(time.Time{})
	stop()
	l.run()
}

// admit decides whether a Hello gets a link, or returns the reason for the refusal.
func (c *Cascade) admit(from mesh.NodeID, s net.Conn, h *cascadepb.Hello) (*link, cascadepb.CloseReason) {
	switch {
	case h == nil || from == c.self || h.GetLanes() == 0:
		return nil, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL
	case h.GetMinVersion() > wire.Version || h.GetVersion() < wire.Version:
		return nil, cascadepb.CloseReason_CLOSE_REASON_VERSION
	case h.GetFeatures()&wire.Features != wire.Features:
		c.warnOutdated(from)
		return nil, cascadepb.CloseReason_CLOSE_REASON_VERSION
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != stateRunning {
		return nil, cascadepb.CloseReason_CLOSE_REASON_SHUTDOWN
	}
	p := c.peerLocked(from)
	if c.now() < p.banned {
		return nil, cascadepb.CloseReason_CLOSE_REASON_BANNED
	}
	if old := p.link; old != nil {
		switch {
		case !old.established && c.self < from:
			return nil, cascadepb.CloseReason_CLOSE_REASON_DUPLICATE
		case old.established && old.opener && old.peerInstance == h.GetInstance() && (old.up.Load() || c.self < from && c.now()-old.born < c.cfg.SuspectAfter):
			return nil, cascadepb.CloseReason_CLOSE_REASON_DUPLICATE
		case old.established:
			old.close(cascadepb.CloseReason_CLOSE_REASON_REPLACED)
		default:
			old.abandon()
		}
	}
	l := newLink(p, s, h.GetSession(), false)
	l.peerWants.Store(true) // the peer has opened it because it needs it
	l.features.Store(c.features)
	l.establishLocked(h.GetInstance(), min(max(int(h.GetLanes()), 2), maxLanes, c.cfg.MaxLanes))
	p.link = l
	return l, 0
}

// acceptMedia assigns a media connection to the link that its first message names.
func (c *Cascade) acceptMedia(conn MediaConn) {
	if !c.enter() {
		_ = conn.Close(codeShutdown, "shutting down")
		return
	}
	defer c.leave()
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.OpenTimeout)
	defer cancel()
	hello, err := readLaneHello(ctx, conn)
	if err != nil {
		_ = conn.Close(codeProtocol, "no lane hello")
		return
	}
	l := c.linkOf(conn.Peer(), hello)
	if l == nil {
		_ = conn.Close(codeProtocol, "no such link")
		return
	}
	l.attach(conn, int(hello.GetIndex()))
}

// linkOf returns the link that a lane belongs to, or nil. The link may still wait for its Welcome.
func (c *Cascade) linkOf(peer mesh.NodeID, hello *cascadepb.LaneHello) *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.peers[peer]
	if !ok || p.link == nil || p.link.session != hello.GetSession() {
		return nil
	}
	l := p.link
	if l.dialer || hello.GetIndex() >= uint32(l.lanes) || hello.GetVersion() != wire.Version {
		return nil
	}
	return l
}

// readLaneHello reads the first message of a lane.
func readLaneHello(ctx context.Context, conn MediaConn) (*cascadepb.LaneHello, error) {
	s, err := conn.AcceptStream(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = s.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	var m cascadepb.LaneHello
	if err := meshnet.ReadMessage(s, 64, &m); err != nil {
		return nil, err
	}
	return &m, nil
}
