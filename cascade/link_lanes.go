package cascade

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// startLane starts dialLane. Called while the link runs.
func (l *link) startLane(index int) { l.wg.Go(func() { l.dialLane(index) }) }

// dialLane keeps one lane connected while the link needs it.
func (l *link) dialLane(index int) {
	backoff := wait.Backoff{Min: retryMin, Max: retryMax}
	for l.ctx.Err() == nil && l.wantsLane(index) {
		began := l.c.now()
		ln, err := l.connectLane(index)
		if err == nil {
			select {
			case <-ln.Done:
			case <-l.ctx.Done():
				return
			}
			if l.c.now()-began >= linkProven {
				backoff.Reset()
			}
		} else if l.ctx.Err() == nil {
			l.c.log.Debug("lane not opened", "node", l.peer.id, "err", err)
		}
		backoff.Wait(l.ctx)
	}
}

// connectLane dials a lane and assigns it to the link with a LaneHello.
func (l *link) connectLane(index int) (*sender.Lane, error) {
	ctx, cancel := context.WithTimeout(l.ctx, l.c.cfg.OpenTimeout)
	defer cancel()
	addr, ok := l.c.deps.Resolve(l.peer.id)
	if !ok {
		return nil, errors.New("cascade: no address known")
	}
	conn, err := l.c.deps.Net.DialMedia(ctx, addr, l.peer.id)
	if err != nil {
		return nil, err
	}
	s, err := conn.OpenStream(ctx)
	if err == nil {
		_ = s.SetWriteDeadline(time.Now().Add(l.c.cfg.OpenTimeout)) // a stream without deadlines ends with its connection
		err = meshnet.WriteMessage(s, &cascadepb.LaneHello{
			Version: wire.Version, Session: l.session, Index: uint32(index),
		})
		_ = s.Close() // what was written still arrives
	}
	if err != nil {
		_ = conn.Close(codeProtocol, "lane hello failed")
		return nil, err
	}
	if ln := l.attach(conn, index); ln != nil {
		return ln, nil
	}
	return nil, context.Cause(l.ctx)
}

// attach makes conn a lane of the link and closes an older lane with the same index. It returns nil if the link has
// ended.
func (l *link) attach(conn MediaConn, index int) *sender.Lane {
	ln := sender.NewLane(index, conn, l.c.now())
	if !l.addLane(ln, func() { l.wg.Go(func() { l.serveLane(ln) }) }) {
		_ = conn.Close(codeOK, "link closed")
		return nil
	}
	return ln
}

// serveLane serves a lane until its connection or the link ends.
func (l *link) serveLane(ln *sender.Lane) {
	defer close(ln.Done)
	l.tx.Attach(ln, l.c.now())
	l.probe(ln)
	if ln.Direct != nil {
		l.serveDirect(ln)
	} else {
		l.serveLoops(ln)
	}
	_ = ln.Conn.Close(codeOK, "lane closed")
	l.tx.Detach(ln)
	l.removeLane(ln)
}

// serveLoops runs the send loop and the receive loop of a lane with QUIC datagrams.
func (l *link) serveLoops(ln *sender.Lane) {
	var loops sync.WaitGroup
	loops.Go(func() {
		l.receiveLane(ln)
		_ = ln.Conn.Close(codeOK, "lane closed") // unblocks SendDatagram
	})
	l.tx.Serve(l.ctx, ln, l.c.now)
	_ = ln.Conn.Close(codeOK, "lane closed")
	loops.Wait()
}

// serveDirect handles the datagrams of a direct lane where they are read, and waits for the end of the lane.
func (l *link) serveDirect(ln *sender.Lane) {
	before := ln.Direct.Handle(meshnet.Handler{
		Each: func(b []byte, at time.Time) { l.receiveDatagram(ln, b, l.c.at(at)) },
		End:  func() { l.rx.EndOfRead(time.Duration(ln.Heard.Load()), l.c.now()) },
	})
	for _, b := range before {
		l.receiveDatagram(ln, b, l.c.now())
	}
	if len(before) > 0 {
		l.rx.EndOfRead(l.c.now(), l.c.now())
	}
	for !ln.Broken.Load() {
		select {
		case <-l.ctx.Done():
			return
		case <-ln.Conn.Done():
			return
		case <-ln.Wake:
		}
	}
}

// receiveLane reads and parses the datagrams of a lane.
func (l *link) receiveLane(ln *sender.Lane) {
	for {
		b, err := ln.Conn.ReceiveDatagram(l.ctx)
		if err != nil {
			return
		}
		l.receiveDatagram(ln, b, l.c.now())
	}
}

// receiveDatagram parses the frames of one datagram. Media from a direct lane is delivered on the calling goroutine.
func (l *link) receiveDatagram(ln *sender.Lane, b []byte, now time.Duration) {
	if t := int64(now); ln.Heard.Load() != t { // datagrams read in one batch have the same time
		ln.Heard.Store(t)
		l.noteArrival(now)
	}
	l.bytesIn.Add(uint32(len(b)))
	direct := ln.Direct != nil
	locked := false // LockDelivery was called: it is called once for successive media frames
	for len(b) > 0 {
		f, rest, err := wire.Next(b)
		b = rest
		media := err == nil && f.Media()
		if media != locked && direct {
			if locked = media; locked {
				l.rx.LockDelivery()
			} else {
				l.rx.UnlockDelivery()
			}
		}
		switch {
		case err != nil:
		case media:
			err = l.rx.Take(f, now, direct)
		default:
			err = l.frame(ln, f, now)
		}
		if err != nil {
			if locked {
				l.rx.UnlockDelivery()
			}
			l.countInvalid(stats.DropGarbage)
			return
		}
	}
	if locked {
		l.rx.UnlockDelivery()
	}
}

// frame handles a frame that carries no media.
func (l *link) frame(ln *sender.Lane, f wire.Frame, now time.Duration) error {
	switch f.Type {
	case wire.TypeNack:
		var entries [wire.MaxNackEntries]wire.NackEntry
		n, err := wire.ParseNack(f.Body, &entries)
		if err != nil {
			return err
		}
		if !l.tx.Retransmit(entries[:n], now, l.roundTrip()) {
			l.countInvalid(stats.DropOverwork)
		}
	case wire.TypeProbe:
		p, err := wire.ParseProbe(f.Body)
		if err != nil {
			return err
		}
		l.lossOut.Store(uint32(p.Loss))
		l.burstOut.Store(uint32(p.Burst))
		l.rx.Announce(p.Highest, now)
		var buf [wire.MaxControlFrame]byte
		l.tx.Control(ln, wire.AppendAnswer(buf[:0], p.Sent), now) // if there is no room, the peer probes again
	case wire.TypeReport:
		r, err := wire.ParseReport(f.Body)
		if err != nil {
			return err
		}
		l.reported(r, now)
	case wire.TypePadding: // its content is ignored
	case wire.TypeAnswer:
		sent, err := wire.ParseAnswer(f.Body)
		if err != nil {
			return err
		}
		if rtt := now - sent; rtt >= 0 && rtt < 10*time.Second {
			ln.AddRTT(rtt)
			l.noteRoundTrip(rtt)
			if l.tx.AddRTT(rtt, now) {
				l.replan.Store(true)
				l.tx.Wake()
			}
			l.answered(now)
		}
	}
	return nil
}

// probe measures the round trip of a lane and whether it is alive.
func (l *link) probe(ln *sender.Lane) {
	now := l.c.now()
	p := wire.Probe{Sent: now.Truncate(time.Microsecond), Highest: l.tx.Highest(), Loss: uint16(l.lossSeen.Load()), Burst: uint8(l.burstSeen.Load())}
	if ln.Probed.Load() <= ln.Heard.Load() {
		ln.Probed.Store(int64(now))
	}
	var buf [wire.MaxControlFrame]byte
	l.tx.Control(ln, wire.AppendProbe(buf[:0], p), now)
}
