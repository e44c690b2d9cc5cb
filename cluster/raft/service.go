package raft

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// serviceName is the control service between nodes. A stream carries one Request. A Command or a Probe is answered by one Response,
// a Watch by WatchFrames until either side ends the stream.
const serviceName = "ownership"

const (
	maxServiceStreams  = 2048
	maxRequestBytes    = 524 << 10 // a Claim with the longest settings
	maxResponseBytes   = 8 << 10
	maxFrameBytes      = 644 << 10 // settingsPerFrame, or the settings of a single room
	entriesPerFrame    = 100
	settingsPerFrame   = 64 << 10 // bytes, unless a single room has more
	requestReadTimeout = 5 * time.Second
	frameWriteTimeout  = 5 * time.Second // a watcher that accepts no data for this long is disconnected
)

// serve handles one stream of the service. The peer's ID has been verified.
func (o *Ownership) serve(peer mesh.NodeID, s net.Conn) {
	defer func() { _ = s.Close() }()
	o.mu.Lock()
	r, ctx := o.raft, o.ctx
	if r == nil || o.stopping {
		o.mu.Unlock()
		o.refuse(refusedClosed)
		return
	}
	o.wg.Add(1)
	o.mu.Unlock()
	defer o.wg.Done()
	select {
	case o.slots <- struct{}{}:
		defer func() { <-o.slots }()
	default:
		o.refuse(refusedBusy)
		return
	}
	defer context.AfterFunc(ctx, func() { _ = s.Close() })() // unblocks reads and writes

	req := &ownershippb.Request{}
	err := errors.Join(
		s.SetReadDeadline(time.Now().Add(requestReadTimeout)),
		meshnet.ReadMessage(s, maxRequestBytes, req))
	if err != nil || req.GetVersion() == 0 {
		o.refuse(refusedBad)
		return
	}
	o.heard(peer, req.GetClusterId())
	if req.GetProbe() == nil && o.refusesRelease(req.GetProtocol()) {
		return
	}
	if req.GetWatch() != nil {
		err = o.serveWatch(ctx, r, req, s)
	} else {
		err = o.writeFrame(s, o.respond(ctx, r, peer, req))
	}
	if err != nil && ctx.Err() == nil {
		o.log.Debug("control stream ended", "node", peer, "err", err)
	}
}

// respond answers a Command or a Probe.
func (o *Ownership) respond(ctx context.Context, r *raft.Raft, peer mesh.NodeID, req *ownershippb.Request) *ownershippb.Response {
	resp := &ownershippb.Response{Version: wireVersion, Code: ownershippb.Code_CODE_INVALID}
	switch body := req.GetBody().(type) {
	case *ownershippb.Request_Probe:
		resp.Code = ownershippb.Code_CODE_OK
		resp.HandingOver = body.Probe.GetStopping() && !o.foreign(req.GetClusterId()) && o.handovers.ask(peer)
	case *ownershippb.Request_Command:
		if o.foreign(req.GetClusterId()) {
			resp.Code = ownershippb.Code_CODE_FOREIGN_CLUSTER
			break
		}
		cmd, err := commandFromProto(body.Command)
		if err != nil {
			o.refuse(refusedBad)
			break
		}
		span := o.deps.Trace.Continue(req.GetTraceparent(), "ownership.commit")
		span.Set("room", cmd.room.LogValue().String())
		a, err := o.submit(ctx, peer, cmd)
		span.End(err)
		if err != nil {
			resp.Code = ownershippb.Code_CODE_UNAVAILABLE
			break
		}
		resp.Code, resp.Existing, resp.Index = a.code, a.existing, a.index
		if a.entry.Epoch != 0 {
			a.entry.Settings = "" // the requesting node gets them through its view
			resp.Entry = entryToProto(a.entry)
		}
	default:
		o.refuse(refusedBad)
	}
	resp.Group = o.groupProto(r)
	resp.Group.Stopping = req.GetProbe() != nil && o.drains()
	return resp
}

// foreign reports and counts requests meant for another group.
func (o *Ownership) foreign(id string) bool {
	if mine := o.clusterID(); id == mine && mine != "" {
		return false
	}
	o.refuse(refusedForeign)
	return true
}

// serveWatch sends the table, then its changes, and a heartbeat every StatusInterval, as long as this node's table is kept up to
// date by Raft.
func (o *Ownership) serveWatch(ctx context.Context, r *raft.Raft, req *ownershippb.Request, s net.Conn) error {
	refuse := func(code ownershippb.Code) error {
		return o.writeFrame(s, &ownershippb.WatchFrame{
			Version: wireVersion,
			Refusal: &ownershippb.Response{Version: wireVersion, Code: code, Group: o.groupProto(r)},
		})
	}
	switch {
	case o.foreign(req.GetClusterId()):
		return refuse(ownershippb.Code_CODE_FOREIGN_CLUSTER)
	case !o.isAttached():
		return refuse(ownershippb.Code_CODE_NOT_VOTER)
	}
	sub := o.fsm.subscribe()
	defer sub.close()
	tick := time.NewTicker(o.cfg.StatusInterval)
	defer tick.Stop()
	for beat := true; ; {
		for b, ok := sub.take(); ok; b, ok = sub.take() {
			if b.records.Upgraded && o.refusesRelease(req.GetProtocol()) {
				return nil
			}
			if err := o.sendBatch(s, b); err != nil {
				return err
			}
		}
		if !o.isAttached() {
			return nil
		}
		if beat {
			if err := o.writeFrame(s, &ownershippb.WatchFrame{Version: wireVersion, Group: o.groupProto(r)}); err != nil {
				return err
			}
		}
		select {
		case <-sub.wake:
			beat = false
		case <-tick.C:
			beat = true
		case <-ctx.Done():
			return nil
		}
	}
}

// sendBatch sends b; a whole table takes several frames.
func (o *Ownership) sendBatch(s net.Conn, b batch) error {
	for _, c := range b.changes {
		f := &ownershippb.WatchFrame{Version: wireVersion, Index: c.index}
		switch {
		case c.write.Put04.Version != 0:
			f.Record = recordToProto(c.write.Put04)
		case len(c.write.Changes) > 0:
			f.Write = writeToProto(c.write.Changes)
		case c.removed:
			f.Removed = []string{string(c.room)}
		case c.room != "":
			f.Set = []*ownershippb.Entry{entryToProto(c.entry)}
		}
		if err := o.writeFrame(s, f); err != nil {
			return err
		}
	}
	for f := range recordFrames(&b.records) {
		f.Version, f.Reset_, f.Index, f.More, f.Upgraded = wireVersion, true, b.index, true, b.records.Upgraded
		if err := o.writeFrame(s, f); err != nil {
			return err
		}
	}
	for rest := b.entries; b.reset; {
		n, bytes := 0, 0
		for n < min(entriesPerFrame, len(rest)) && (n == 0 || bytes+len(rest[n].Settings) <= settingsPerFrame) {
			bytes += len(rest[n].Settings)
			n++
		}
		f := &ownershippb.WatchFrame{Version: wireVersion, Reset_: true, Index: b.index, More: n < len(rest)}
		f.Upgraded = b.records.Upgraded
		for _, e := range rest[:n] {
			f.Set = append(f.Set, entryToProto(e))
		}
		if err := o.writeFrame(s, f); err != nil {
			return err
		}
		if rest = rest[n:]; len(rest) == 0 {
			break
		}
	}
	return nil
}
