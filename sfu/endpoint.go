package sfu

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// demandTick is how often falling demand, pauses and a doubted path are checked while there are any.
const demandTick = 500 * time.Millisecond

// Endpoint is the node's end of one client: its peer connections, the sources it publishes and those it subscribes to.
// Its methods are safe for concurrent use, and enqueue a command instead of waiting for the result.
type Endpoint struct {
	sfu *SFU
	cfg EndpointConfig
	h   Handler
	log *slog.Logger

	codecs description.Enabled // The client may publish these.

	ctx      context.Context
	cancel   context.CancelCauseFunc
	wg       sync.WaitGroup
	done     chan struct{}
	commands *commandQueue
	demand   chan struct{} // capacity 1: the demand for a source has changed, or a source was paused or resumed

	down          *media.Downlink
	startDownlink func() // has a worker serve down; a listener needs none until it is connected or subscribed

	reliable, lossy, tracks *outChannel

	handedOver atomic.Bool // set by the loop when it has released a connection to another node

	overTCP atomic.Bool // set by the loop when the client connects
	hearing hearing
	checks  addressChecks
	path    atomic.Pointer[PathStats] // written by the loop; nil before the first measurement

	// Owned by the loop.
	pub           *connection // receives the client's media; with a single peer connection the only one; nil before the first offer
	sub           *connection // sends media to the client; equals pub with a single peer connection
	arrivals      arrivals
	publishing    *publishing
	subscriptions []*subscription    // in the order of the Subscribe calls
	offers        offerState         // for two peer connections
	doubtedPath   pathDoubt          // for two peer connections
	sections      sectionState       // for a single peer connection
	sdpLimit      *ratelimit.Limiter // limits the time spent on the client's descriptions
	state         atomic.Uint32      // State; written by the loop
	pathMeter     pathMeter
	createdAt     time.Time // zero once it was connected
}

func newEndpoint(s *SFU, cfg EndpointConfig, h Handler) *Endpoint {
	ctx, cancel := context.WithCancelCause(context.Background())
	e := &Endpoint{
		sfu: s, cfg: cfg, h: h, log: s.log.With("participant", string(cfg.ID)),
		ctx: ctx, cancel: cancel, done: make(chan struct{}), createdAt: time.Now(),
		commands: newCommandQueue(), demand: make(chan struct{}, 1),
		publishing: newPublishing(), codecs: s.enabledCodecs(&cfg),
		checks:   addressChecks{limit: ratelimit.New(ratelimit.Per(maxChecked, maxChecked*candidateCost))},
		sdpLimit: ratelimit.New(ratelimit.Rate{PerSecond: sdpMicrosPerSecond, Burst: sdpMicrosAtOnce}),
	}
	e.sections.resumed, e.arrivals = cfg.Resumed.bindings(), cfg.Resumed.arrivals()
	e.down = s.media.NewDownlink(e.demandChanged)
	e.startDownlink = sync.OnceFunc(e.down.Start)
	e.reliable = s.newOutChannel(true)
	e.reliable.willOpen = (cfg.SinglePC || cfg.CanSubscribe) && !cfg.OneOffer
	e.lossy = s.newOutChannel(false)
	e.tracks = s.newOutChannel(false)
	return e
}

// run starts the endpoint's goroutines.
func (e *Endpoint) run() {
	if e.cfg.CanPublish || e.cfg.Resumed != nil {
		e.startDownlink()
	}
	go func() {
		e.loop()
		e.wg.Wait() // the loop is the last goroutine
		e.sfu.removeEndpoint(e)
		close(e.done)
	}()
}

// HandleOffer handles an offer from the client, on its publisher connection or on the single one.
func (e *Endpoint) HandleOffer(d Description) { e.do(func() { e.withSDPBudget(d, e.handleOffer) }) }

// HandleAnswer handles the client's answer to the node's offer on the subscriber connection.
func (e *Endpoint) HandleAnswer(d Description) { e.do(func() { e.withSDPBudget(d, e.handleAnswer) }) }

// AddCandidate adds a candidate, an RTCIceCandidateInit in JSON. It may arrive before the remote description.
func (e *Endpoint) AddCandidate(t Target, candidateJSON string) {
	e.do(func() { e.failOnPanic(func() { e.addCandidate(t, candidateJSON) }) })
}

// Expect announces a source that the client will publish. The offer that contains it may come before or after.
func (e *Endpoint) Expect(src mesh.Source) { e.do(func() { e.expect(src) }) }

// Unpublish stops receiving a source. It does not call Handler.Unpublished.
func (e *Endpoint) Unpublish(id mesh.SourceID) { e.do(func() { e.unpublish(id) }) }

// Subscribe sends a source to the client. It replaces an earlier subscription to the same source.
func (e *Endpoint) Subscribe(s Subscribe) { e.do(func() { e.subscribe(s) }) }

// Unsubscribe stops sending a source.
func (e *Endpoint) Unsubscribe(id mesh.SourceID) { e.do(func() { e.unsubscribe(id) }) }

// SetWanted sets what the client wants of a source it is subscribed to, such as the size it shows.
func (e *Endpoint) SetWanted(id mesh.SourceID, w Wanted) { e.do(func() { e.setWanted(id, w) }) }

// SetSpeakers updates which publishers are active speakers. When the bandwidth is too low for all sources, theirs have
// priority over others of the same size. Publishers that are not in the map remain as they are. The map must not be
// changed afterwards.
func (e *Endpoint) SetSpeakers(active map[mesh.ParticipantID]bool) {
	e.do(func() {
		for _, s := range e.subscriptions {
			if speaks, told := active[s.Publisher]; told {
				s.sender.SetSpeaking(speaks)
			}
		}
	})
}

// SetPermission changes what the client may do from now on. The caller ends publications and subscriptions that are no
// longer permitted.
func (e *Endpoint) SetPermission(publish, subscribe bool) {
	e.do(func() { e.setPermission(publish, subscribe) })
}

// RestartICE restarts ICE on the subscriber connection. The client itself restarts ICE on connections where it offers.
// For a client that comes from another node, it says that the endpoint has all its subscriptions.
func (e *Endpoint) RestartICE() { e.do(e.restartICE) }

// CheckPath restarts ICE like RestartICE, but only if nothing arrives from the client within doubtTimeout. A client
// that lost only its signalling keeps its media path.
func (e *Endpoint) CheckPath() { e.do(e.checkPath) }

// SendData sends a message on the client's reliable or lossy data channel. Lossy messages are dropped while the client
// is too slow or has no channel. Reliable ones wait, also for the channel to open. It returns ErrDataTooLarge,
// ErrClosed, or ErrSlowReader if the client's backlog is full: it then gets no further reliable message, and has to be
// disconnected. The payload must not be changed afterwards.
func (e *Endpoint) SendData(reliable bool, payload []byte) error {
	if e.ctx.Err() != nil {
		return ErrClosed
	}
	if reliable {
		return e.reliable.send(payload)
	}
	return e.lossy.send(payload)
}

// DataBehind returns the bytes of reliable messages that the client has not taken yet.
func (e *Endpoint) DataBehind() int { return e.reliable.backlog() }

// CheckData returns ErrSlowReader, as SendData does, if reliable messages have waited too long for a client that reads
// none. Call it about once a second.
func (e *Endpoint) CheckData(now time.Time) error { return e.reliable.checkStall(now) }

// SendTrackData sends a packet of a data track. The packet is dropped while the client is too slow. Errors are those of
// SendData. The payload must not be changed afterwards.
func (e *Endpoint) SendTrackData(payload []byte) error { return e.tracks.send(payload) }

// Stats returns the endpoint's statistics. It waits for the endpoint's goroutine, so a Handler must not call it.
func (e *Endpoint) Stats() EndpointStats {
	got := make(chan EndpointStats, 1)
	e.do(func() { got <- e.collectStats() })
	select {
	case s := <-got:
		return s
	case <-e.done:
		return EndpointStats{State: Failed}
	}
}

// UpdateBandwidth brings the estimate in stats up to date. It does not wait.
func (e *Endpoint) UpdateBandwidth(stats *EndpointStats) {
	d := e.down.Stats()
	stats.Estimate, stats.Used, stats.Wish, stats.Way = int64(d.Estimate), int64(d.Used), int64(d.Wish), d.Path
}

// Counters returns the counters of the client's media. It does not wait.
func (e *Endpoint) Counters() Counters { return e.down.Counters() }

// SetOwnCeilings limits what the client receives, and what is forwarded of what it sends. It does not wait.
func (e *Endpoint) SetOwnCeilings(c mesh.Ceilings) { e.down.SetOwnCeilings(c) }

// HeldBack reports whether a ceiling has held back video for the client within some time before now. It does not wait.
func (e *Endpoint) HeldBack(within time.Duration) bool { return e.down.HeldBack(within) }

// OwnCeilingIsLower reports whether that ceiling is the one of SetOwnCeilings, and not that of SFU.SetCeilings. It does not wait.
func (e *Endpoint) OwnCeilingIsLower() bool { return e.down.OwnCeilingIsLower() }

// OverCeiling reports whether video that the client publishes is dropped because it exceeds the ceiling. It does not wait.
func (e *Endpoint) OverCeiling() bool { return e.down.OverCeiling() }

// Traffic counts the bytes of a client's media.
type Traffic = media.Traffic

// Traffic returns the bytes that the client has sent and been sent. It does not wait, and may be called after Close.
func (e *Endpoint) Traffic() Traffic { return e.down.Traffic() }

// OverTCP reports whether the client's media used TCP when it last connected.
func (e *Endpoint) OverTCP() bool { return e.overTCP.Load() }

// Close ends the endpoint. It is idempotent and does not wait: see Done.
func (e *Endpoint) Close() { e.cancel(ErrClosed) }

// Done is closed after the endpoint's last goroutine ended.
func (e *Endpoint) Done() <-chan struct{} { return e.done }

// Err returns why the endpoint ended, ErrClosed after Close. It is nil before.
func (e *Endpoint) Err() error { return context.Cause(e.ctx) }

func (e *Endpoint) loop() {
	defer e.shutdown()
	e.runArrival(Publisher)
	e.runArrival(Subscriber)
	e.startNegotiation()
	tick := time.NewTimer(e.untilDemandTick())
	defer tick.Stop()
	ticking := true
	for {
		pending := true // any event may have begun something that a tick must look at
		select {
		case <-e.ctx.Done():
			return
		case <-e.commands.waiting:
			e.commands.next()()
		case <-e.demand:
			e.reportDemand()
			e.reportPaused()
		case <-tick.C:
			falling, pausing := e.reportDemand(), e.reportPaused()
			e.checkDoubtedPath()
			ticking, pending = false, falling || pausing || e.doubtedPath.since != 0
		}
		if pending && !ticking {
			tick.Reset(e.untilDemandTick())
			ticking = true
		}
		// One negotiation covers all commands that were waiting.
		if len(e.commands.waiting) == 0 && e.ctx.Err() == nil {
			e.negotiate()
		}
	}
}

// untilDemandTick returns the time to the next tick. Endpoints tick in ten groups: a wake-up for each would cost more than the work, and one for all
// would hold up media.
func (e *Endpoint) untilDemandTick() time.Duration {
	const step = demandTick / 10
	return demandTick - e.sfu.now()%step
}

// shutdown closes everything at the end of the loop.
func (e *Endpoint) shutdown() {
	for _, s := range e.subscriptions {
		s.sender.Close()
	}
	for _, r := range e.publishing.bySource {
		r.Close()
	}
	e.down.Close()
	e.reliable.close()
	e.lossy.close()
	e.tracks.close()
	for _, c := range []*connection{e.pub, e.sub} {
		if c != nil {
			e.releasePath(c)
			c.close(e.log)
		}
	}
}

func (e *Endpoint) setState(s State) {
	if State(e.state.Load()) == s {
		return
	}
	e.state.Store(uint32(s))
	e.sfu.metrics.states[s].Inc()
	if s == Connected && !e.createdAt.IsZero() && e.cfg.ID != selfCallID {
		e.sfu.metrics.connect.Observe(time.Since(e.createdAt).Seconds())
		e.createdAt = time.Time{}
	}
	if s == Connected {
		e.collectStats() // It measures the path, for a call that ends at once.
	}
	e.h.StateChanged(s)
}

func (e *Endpoint) collectStats() EndpointStats {
	out := EndpointStats{State: State(e.state.Load()), Subscriptions: make([]SubscriptionStats, 0, len(e.subscriptions))}
	for id, r := range e.publishing.bySource {
		for i := range r.Media.Info.Encodings {
			out.Published = append(out.Published, StreamStats{
				Source: id, Encoding: uint8(i), Stats: r.Media.Stream(uint8(i)).Stats(),
			})
		}
	}
	e.UpdateBandwidth(&out)
	for _, s := range e.subscriptions {
		stats, rtt := s.sender.Stats()
		stats.Bound = s.transceiver != nil
		out.Subscriptions = append(out.Subscriptions, stats)
		if rtt > 0 {
			out.RTT = rtt
		}
	}
	e.measurePath(&out)
	return out
}

// demandChanged has the loop run reportDemand and reportPaused. It never blocks.
func (e *Endpoint) demandChanged() {
	select {
	case e.demand <- struct{}{}:
	default:
	}
}

// reportDemand reports changed demand for the client's video sources to the Handler. It returns whether a lower demand is still to be
// reported.
func (e *Endpoint) reportDemand() (pending bool) {
	for _, r := range e.publishing.list {
		if r.Source.Kind != mesh.Video {
			continue
		}
		d := r.Media.Demand()
		if d.Encodings != 0 {
			// Clients know no layers. New subscribers start with the smallest encoding.
			d = rtpstream.Everything(d.Encodings.With(0))
		}
		e.reportEncodings(r)
		e.reportSSRCs(r)
		if d, changed := r.demand.update(d, e.sfu.now()); changed {
			r.NoteDemand(d)
			e.h.DemandChanged(r.Source.ID, d)
		}
		pending = pending || r.demand.lowerAt != 0
	}
	return pending
}

// trackKnownAfter is the time until a client on a slow path has applied an m-line. SDKs ignore the pause of a track that they do not have yet, so
// an earlier pause is repeated.
const trackKnownAfter = 5 * time.Second

// reportPaused reports sources that were paused for lack of bandwidth, or resumed, to the Handler. It returns whether time alone may change
// that.
func (e *Endpoint) reportPaused() (pending bool) {
	var list []Paused
	now := e.sfu.now()
	for _, s := range e.subscriptions {
		if p := s.sender.Paused(now); p != s.paused || s.repeatAt != 0 && now >= s.repeatAt {
			s.paused, s.repeatAt = p, 0
			if age := now - s.boundAt; p && age < trackKnownAfter {
				s.repeatAt = now + age
			}
			list = append(list, Paused{s.Publisher, s.Source.ID, p})
		}
		pending = pending || s.repeatAt != 0 || s.sender.PausePending(now)
	}
	if list != nil {
		e.h.PausedChanged(list)
	}
	return pending
}
