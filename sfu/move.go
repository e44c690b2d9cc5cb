package sfu

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/sfu/handover"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// This file is the endpoints' part of a handover, in which a peer connection goes on at another node with its keys: see package handover.

// handoverTime limits a handover, from the request to the end of the stream.
const handoverTime = 10 * time.Second

// HandoverHandler is an optional extension of Handler.
type HandoverHandler interface {
	// HandoverFailed: the client has got an answer with the keys of its former node, which has not released the connection. It needs a new one.
	HandoverFailed(err error)
}

var errNoHandover = errors.New("sfu: this connection cannot be handed over")

// HandOver gives the connection on which the client offers to the node at the other end of a stream, after its request was read. It closes the
// stream and returns when that node has ended it, or the endpoint has ended.
func (e *Endpoint) HandOver(stream io.ReadWriteCloser) error { return e.handOver(Publisher, stream) }

// HandOverSubscriber is HandOver for the subscriber connection of a client that has two.
func (e *Endpoint) HandOverSubscriber(stream io.ReadWriteCloser) error {
	return e.handOver(Subscriber, stream)
}

func (e *Endpoint) handOver(t Target, stream io.ReadWriteCloser) error {
	ctx, cancel := context.WithTimeout(e.ctx, handoverTime)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() })
	pending, released := context.WithCancel(ctx)
	defer released()
	d, err := inLoop(ctx, e, func() (*handover.Departure, error) { return e.depart(e.connectionOf(t), pending.Done(), released) })
	if err != nil {
		return err
	}
	return d.Serve(stream)
}

// HandedOver reports whether another node has taken a connection over, so that this endpoint cannot go on with it.
func (e *Endpoint) HandedOver() bool { return e.handedOver.Load() }

// AwaitHandovers returns when each connection whose keys another node has got is released, or its handover has ended.
func (e *Endpoint) AwaitHandovers() {
	for _, t := range []Target{Publisher, Subscriber} {
		departed, _ := inLoop(e.ctx, e, func() (departed <-chan struct{}, _ error) { // an endpoint that has ended has no handovers
			if c := e.connectionOf(t); c != nil {
				departed = c.departed
			}
			return departed, nil
		})
		if departed != nil {
			<-departed
		}
	}
}

// inLoop calls f in the endpoint's loop, and returns its results.
func inLoop[T any](ctx context.Context, e *Endpoint, f func() (T, error)) (none T, _ error) {
	var value T
	done := make(chan error, 1)
	e.do(func() {
		var err error
		value, err = f()
		done <- err
	})
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// connectionOf returns the connection that was created for a target, or nil. A single one is the publisher connection.
func (e *Endpoint) connectionOf(t Target) *connection {
	for _, c := range []*connection{e.pub, e.sub} {
		if c != nil && c.target == t {
			return c
		}
	}
	return nil
}

// canDepart reports whether a connection can be handed over. c may be nil.
func (c *connection) canDepart() bool {
	return c != nil && c.writer != nil && c.departed == nil && c.keys.sessionKeys().CanMove()
}

func (e *Endpoint) depart(c *connection, departed <-chan struct{}, released func()) (*handover.Departure, error) {
	if !c.canDepart() {
		return nil, errNoHandover
	}
	c.departed = departed
	d := &handover.Departure{Connection: handover.Connection{Fingerprint: c.fingerprint(), Keys: c.keys.sessionKeys(), Incoming: c.up.Incoming()}}
	var senders []*media.Sender
	for _, s := range e.subscriptions {
		if o, ok := s.sender.Outgoing(); ok && c == e.sub {
			d.Outgoing, senders = append(d.Outgoing, o), append(senders, s.sender)
		}
	}
	d.Receive = func(packet []byte) { c.up.ReceiveCopy(packet, e.sfu.now()) }
	d.Release = func() (media.Release, error) {
		defer released()
		return inLoop(e.ctx, e, func() (media.Release, error) {
			e.handedOver.Store(true)
			c.transport.SetFilter(dropDTLS) // the alert with which Pion closes would end the client's connection
			return e.down.Release(c.writer, senders), nil
		})
	}
	return d, nil
}

func dropDTLS(packet []byte, _ func([]byte)) []byte {
	if handover.IsDTLS(packet) {
		return nil
	}
	return packet
}

// fingerprint returns that of the certificate that the client knows.
func (c *connection) fingerprint() string {
	if c.arrival != nil {
		return c.arrival.Fingerprint
	}
	if d := c.pc.CurrentLocalDescription(); d != nil {
		return sdpValue(d.SDP, "fingerprint")
	}
	return ""
}

// arrival is the state of a connection that has come from another node.
type arrival struct {
	*handover.Arrival
	bridge *handover.Bridge

	// Owned by the endpoint's loop.
	release *media.Release // nil until the former node has stopped
}

// arrive sets up a new connection with the keys of the former node.
func (c *connection) arrive(from *handover.Arrival, settings *webrtc.SettingEngine) {
	c.arrival = &arrival{Arrival: from, bridge: handover.NewBridge(from.Keys)}
	c.keys.use(from.Keys)
	c.up.Continue(from.Incoming)
	c.transport.SetFilter(c.arrival.bridge.FromPion)
	(&srtpKeyExporter{observe: c.arrival.bridge.SetLocal}).attach(settings)
	settings.DisableCertificateFingerprintVerification(true) // Pion meets only the bridge, which passes no record made without the keys
}

// receive is connection.Receive.
func (a *arrival) receive(up *media.Uplink, packet []byte, now time.Duration) bool {
	if handover.IsDTLS(packet) {
		return !a.bridge.FromClient(packet)
	}
	if len(packet) > 0 && packet[0]>>6 == 2 {
		a.Pass(packet)
	}
	return up.Receive(packet, now)
}

// arrivals has the handover of each connection of a client by its target, or nil.
type arrivals [2]*handover.Arrival

func (r *Resumed) arrivals() arrivals {
	if r == nil {
		return arrivals{}
	}
	return arrivals{Publisher: r.Handover, Subscriber: r.SubscriberHandover}
}

// runArrival waits for the former node to stop sending on a connection, if it hands that over. It is called at the start of the loop.
func (e *Endpoint) runArrival(t Target) {
	from := e.arrivals[t]
	if from == nil {
		return
	}
	ctx, cancel := context.WithTimeout(e.ctx, handoverTime)
	context.AfterFunc(ctx, from.Close)
	e.wg.Go(func() {
		defer cancel()
		from.Run(func(r media.Release, err error) {
			e.post(func() {
				switch c := e.connectionOf(t); {
				case err == nil && c != nil:
					c.arrival.release = &r
					e.connectionChanged(c)
				case c == nil && !e.cfg.SinglePC: // The client has not used this connection here. If it does, it repeats the handshake.
					e.arrivals[t] = nil
				default:
					e.failHandover(errors.Join(errors.New("the former node has not released the connection"), err))
				}
			})
		})
	})
}

// awaitsPublisher reports whether the client's publisher connection is still being handed over. Until then its media arrives at the former node.
func (e *Endpoint) awaitsPublisher() bool {
	return e.pub != nil && e.pub.arrival != nil && e.pub.writer == nil
}

// greet begins the local handshake, once ICE is connected.
func (e *Endpoint) greet(a *arrival) {
	e.wg.Go(func() {
		ctx, cancel := context.WithTimeout(e.ctx, handoverTime)
		defer cancel()
		if err := a.bridge.Handshake(ctx); err != nil {
			e.post(func() { e.failHandover(err) })
		}
	})
}

func (e *Endpoint) failHandover(err error) {
	e.sfu.metrics.handovers.WithLabelValues(handoverFailed).Inc()
	if h, ok := e.h.(HandoverHandler); ok {
		h.HandoverFailed(fmt.Errorf("sfu: handover: %w", err))
	}
}

// continueStreams lets a new writer and the subscriptions that the client had go on where the former node has stopped.
func (e *Endpoint) continueStreams(c *connection) {
	a := c.arrival
	c.writer.Continue(*a.release)
	for _, s := range e.subscriptions {
		if i := slices.IndexFunc(a.Outgoing, func(o media.Outgoing) bool { return o.SSRC == s.track.continues.SSRC }); i >= 0 {
			s.sender.Continue(c.writer, a.Outgoing[i], a.release.Positions[i])
		}
	}
	a.release = &media.Release{} // the SSRCs are in the writer now
	e.sfu.metrics.handovers.WithLabelValues(handoverDone).Inc()
}

// receivingArrival returns the handover of the connection on which the client receives, or nil.
func (e *Endpoint) receivingArrival() *handover.Arrival {
	if e.cfg.SinglePC {
		return e.arrivals[Publisher]
	}
	return e.arrivals[Subscriber]
}

// continued returns the stream on which the former node sends a source; zero if there is none.
func (e *Endpoint) continued(s Subscribe) media.Outgoing {
	from := e.receivingArrival()
	if from == nil {
		return media.Outgoing{}
	}
	if i := slices.IndexFunc(from.Outgoing, func(o media.Outgoing) bool { return o.Source == s.Source.ID }); i >= 0 {
		return from.Outgoing[i]
	}
	return media.Outgoing{}
}

// continuedSSRCs returns the SSRCs that the client knows from its former node, by those that Pion has chosen.
func (e *Endpoint) continuedSSRCs() map[uint32]uint32 {
	out := map[uint32]uint32{}
	for _, s := range e.subscriptions {
		if o := s.track.continues; o.SSRC != 0 && s.rtp != nil {
			own := s.rtp.GetParameters().Encodings[0]
			if out[uint32(own.SSRC)] = o.SSRC; o.RTXSSRC != 0 {
				out[uint32(own.RTX.SSRC)] = o.RTXSSRC
			}
		}
	}
	return out
}
