package sfu

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/webrtc/v4"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const patience = testneed.Patience

// newSFU runs an SFU until the test ends: on the network of the test's bubble, or else on loopback.
func newSFU(t testing.TB, change func(*Config)) *SFU {
	t.Helper()
	cfg := DefaultConfig()
	cfg.Listen = []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	cfg.IncludeLoopback = true
	cfg.DowngradeDelay = 200 * time.Millisecond
	cfg.SectionRest = 0 // its clients wait for each step
	if testbubble.Inside(t) {
		require.NoError(t, testbubble.Switch(t).SetDefault(pionnet.Link))
		host := testbubble.NewHost(t)
		socket, err := host.ListenUDP(0)
		require.NoError(t, err)
		cfg.Listen, cfg.UDPConn, cfg.TCPPort = []netip.Addr{host.Addr()}, socket, -1
	} else {
		cfg.ICEDisconnectedTimeout, cfg.ICEFailedTimeout = patience, patience
	}
	if change != nil {
		change(&cfg)
	}
	reg := prometheus.NewRegistry()
	s, err := New(cfg, slog.New(slog.DiscardHandler), reg)
	require.NoError(t, err)
	registries.Store(s, reg)
	t.Cleanup(func() { registries.Delete(s) })
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	return s
}

var registries sync.Map // *SFU → *prometheus.Registry

// metric returns the sum of a metric's counters that have all the given label values.
func metric(t testing.TB, s *SFU, name string, labels ...string) (sum float64) {
	t.Helper()
	reg, _ := registries.Load(s)
	families, err := reg.(*prometheus.Registry).Gather()
	require.NoError(t, err)
	found := false
	for _, f := range families {
		for _, m := range f.GetMetric() {
			has := func(value string) bool {
				return slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetValue() == value })
			}
			if f.GetName() == "meridian_sfm_"+name && !slices.ContainsFunc(labels, func(l string) bool { return !has(l) }) {
				found = true
				sum += m.GetCounter().GetValue()
			}
		}
	}
	require.True(t, found, name)
	return sum
}

// received is an RTP packet that a client received.
type received struct {
	seq     uint16
	ts      uint32
	payload []byte
	ids     []uint8 // of its header extensions
	first   []byte  // value of the first of them
}

// client is a stock client made of Pion, and the Handler that connects the two like signalling.
type client struct {
	t        *testing.T
	ep       *Endpoint
	single   bool
	reports  bool                            // send transport-wide feedback
	lead     bool                            // the endpoint knows that the client is made of Pion
	bare     bool                            // without RTX (RFC 4588)
	rewrite  func(string) string             // changes descriptions in both directions; may be nil
	more     func(*webrtc.MediaEngine) error // registers more codecs; may be nil
	networks []webrtc.NetworkType
	settings func(*webrtc.SettingEngine)    // may be nil
	up       map[string]*webrtc.DataChannel // of the publisher connection
	pub      *webrtc.PeerConnection         // the only one with a single peer connection
	sub      *webrtc.PeerConnection
	work     chan func()
	stop     chan struct{}
	only     atomic.Pointer[string] // "udp" or "tcp": the network blocks the other; nil: neither

	holdAnswers, mute bool // owned by the work goroutine: do not answer offers; ignore everything

	mu        sync.Mutex
	pending   map[*webrtc.PeerConnection][]webrtc.ICECandidateInit
	got       map[string][]received // by track ID
	tracks    map[string]*webrtc.TrackRemote
	published map[mesh.SourceID]Subscribe
	gone      []mesh.SourceID
	demand    map[mesh.SourceID]rtpstream.Demand
	paused    map[mesh.SourceID]bool
	refused   []mesh.SourceID
	data      []string
	failures  []error
	states    []State
	offers    []Description
	answers   []Description
	asked     [][2]int
	offering  bool
	again     bool
	nextID    uint32
	channels  map[string]*webrtc.DataChannel
}

var _ Handler = (*client)(nil)

// newMicClient returns a client with one peer connection whose microphone, source A, is connected.
func newMicClient(t *testing.T, s *SFU) *client {
	t.Helper()
	c := newClient(t, s, "PA_x", true, nil)
	a := mic("A")
	c.ep.Expect(a)
	c.publish(a)
	c.connected()
	return c
}

func newClient(t *testing.T, s *SFU, id string, single bool, change func(*EndpointConfig)) *client {
	t.Helper()
	return newClientOver(t, s, id, single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, change)
}

func newClientOver(
	t *testing.T, s *SFU, id string, single bool, networks []webrtc.NetworkType, change func(*EndpointConfig), options ...func(*client),
) *client {
	t.Helper()
	c := &client{
		t: t, single: single, networks: networks, up: map[string]*webrtc.DataChannel{}, work: make(chan func(), 1024), stop: make(chan struct{}),
		pending: map[*webrtc.PeerConnection][]webrtc.ICECandidateInit{}, got: map[string][]received{},
		tracks: map[string]*webrtc.TrackRemote{}, published: map[mesh.SourceID]Subscribe{},
		paused: map[mesh.SourceID]bool{}, demand: map[mesh.SourceID]rtpstream.Demand{}, channels: map[string]*webrtc.DataChannel{},
	}
	for _, o := range options {
		o(c)
	}
	c.pub = c.newPC(Publisher)
	c.sub = c.pub
	if !single {
		c.sub = c.newPC(Subscriber)
	}
	for _, label := range []string{labelReliable, labelLossy} {
		dc, err := c.pub.CreateDataChannel(label, nil)
		require.NoError(t, err)
		c.channel(dc)
		c.up[label] = dc
	}
	cfg := EndpointConfig{ID: mesh.ParticipantID(id), SinglePC: single, CanPublish: true, CanSubscribe: true}
	if change != nil {
		change(&cfg)
	}
	c.lead = cfg.Pion
	go func() {
		for {
			select {
			case f := <-c.work:
				f()
			case <-c.stop:
				return
			}
		}
	}()
	ep, err := s.NewEndpoint(cfg, c)
	require.NoError(t, err)
	c.mu.Lock()
	c.ep = ep
	c.mu.Unlock()
	t.Cleanup(func() {
		ep.Close()
		<-ep.Done()
		close(c.stop)
		_ = c.pub.Close()
		_ = c.sub.Close()
	})
	return c
}

func (c *client) newPC(target Target) *webrtc.PeerConnection {
	var se webrtc.SettingEngine
	se.SetIncludeLoopbackCandidate(true)
	se.SetNetworkTypes(c.networks)
	se.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	if testbubble.Inside(c.t) {
		pionnet.Attach(&se, testbubble.NewHost(c.t))
	} else {
		se.SetICETimeouts(patience, patience, 2*time.Second)
		se.SetIPFilter(net.IP.IsLoopback)
	}
	if c.settings != nil {
		c.settings(&se)
	}
	m := &webrtc.MediaEngine{}
	if c.bare {
		c.registerBare(m)
	} else {
		require.NoError(c.t, m.RegisterDefaultCodecs())
	}
	if c.more != nil {
		require.NoError(c.t, c.more(m))
	}
	dependencies := webrtc.RTPHeaderExtensionCapability{URI: rtpstream.DependencyDescriptorURI} // first: our own number is another
	require.NoError(c.t, m.RegisterHeaderExtension(dependencies, webrtc.RTPCodecTypeVideo))
	require.NoError(c.t, webrtc.ConfigureSimulcastExtensionHeaders(m))
	require.NoError(c.t, m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: rtpstream.AllocationURI}, webrtc.RTPCodecTypeVideo))
	registry := &interceptor.Registry{}
	if c.reports {
		require.NoError(c.t, webrtc.ConfigureTWCCSender(m, registry))
	}
	api := webrtc.NewAPI(webrtc.WithSettingEngine(se), webrtc.WithMediaEngine(m), webrtc.WithInterceptorRegistry(registry))
	pc, err := api.NewPeerConnection(webrtc.Configuration{})
	require.NoError(c.t, err)
	pc.OnICECandidate(func(x *webrtc.ICECandidate) {
		if x == nil || !c.passes(x.ToJSON().Candidate) {
			return
		}
		text, _ := json.Marshal(x.ToJSON())
		c.do(func() { c.endpoint().AddCandidate(target, string(text)) })
	})
	pc.OnDataChannel(c.channel)
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		c.mu.Lock()
		c.tracks[track.ID()] = track
		c.mu.Unlock()
		for {
			p, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			r := received{p.SequenceNumber, p.Timestamp, p.Payload, p.GetExtensionIDs(), nil}
			if len(r.ids) > 0 {
				r.first = p.GetExtension(r.ids[0])
			}
			c.mu.Lock()
			c.got[track.ID()] = append(c.got[track.ID()], r)
			c.mu.Unlock()
		}
	})
	return pc
}

// registerBare registers only Opus, VP8 and H.264.
func (c *client) registerBare(m *webrtc.MediaEngine) {
	opus := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;useinbandfec=1"}
	require.NoError(c.t, m.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: opus, PayloadType: 111}, webrtc.RTPCodecTypeAudio))
	for _, x := range description.VideoCodecs[:3] {
		require.NoError(c.t, m.RegisterCodec(webrtc.RTPCodecParameters{
			PayloadType: webrtc.PayloadType(x.PayloadType), RTPCodecCapability: webrtc.RTPCodecCapability{MimeType: x.MIME, ClockRate: 90000, SDPFmtpLine: x.FMTP},
		}, webrtc.RTPCodecTypeVideo))
	}
}

func (c *client) channel(dc *webrtc.DataChannel) {
	dc.OnOpen(func() {
		c.mu.Lock()
		c.channels[dc.Label()] = dc
		c.mu.Unlock()
	})
	dc.OnMessage(func(m webrtc.DataChannelMessage) {
		c.mu.Lock()
		c.data = append(c.data, dc.Label()+":"+string(m.Data))
		c.mu.Unlock()
	})
}

func (c *client) endpoint() *Endpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ep
}

func (c *client) do(f func()) {
	select {
	case c.work <- f:
	case <-c.stop:
	}
}

// negotiate sends an offer, or has one follow the next answer.
func (c *client) negotiate() {
	c.do(func() {
		if c.offering {
			c.again = true
			return
		}
		c.sendOffer(nil)
	})
}

func (c *client) sendOffer(options *webrtc.OfferOptions) {
	offer, err := c.pub.CreateOffer(options)
	if err == nil {
		err = c.pub.SetLocalDescription(offer)
	}
	if err != nil {
		c.fail(err)
		return
	}
	c.offering = true
	c.nextID++
	c.endpoint().HandleOffer(Description{Type: "offer", SDP: c.passing(offer.SDP), ID: c.nextID})
}

func (c *client) SendDescription(target Target, d Description) {
	c.mu.Lock()
	if d.Type == "offer" {
		c.offers = append(c.offers, d)
	} else {
		c.answers = append(c.answers, d)
	}
	c.mu.Unlock()
	d.SDP = c.passing(d.SDP)
	applied := make(chan struct{})
	if d.Type == "answer" && !c.lead {
		// Media of an m-line starts after its answer was sent. If packets arrive before Pion has processed the answer,
		// Pion reads the stream from two goroutines without a lock (handleIncomingSSRC and startReceiver), which is a
		// data race.
		defer func() {
			select {
			case <-applied:
			case <-c.stop:
			}
		}()
	}
	c.do(func() {
		defer close(applied)
		if c.mute {
			return
		}
		if d.Type == "answer" {
			c.fail(c.pub.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: d.SDP}))
			c.flush(c.pub)
			c.offering = false
			if c.again {
				c.again = false
				c.sendOffer(nil)
			}
			return
		}
		awaitTransport(&connection{pc: c.sub, ice: c.sub.SCTP().Transport().ICETransport()}) // this Pion has the node's trouble with two offers
		c.fail(c.sub.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: d.SDP}))
		c.flush(c.sub)
		answer, err := c.sub.CreateAnswer(nil)
		c.fail(err)
		c.fail(c.sub.SetLocalDescription(answer))
		if !c.holdAnswers {
			c.endpoint().HandleAnswer(Description{Type: "answer", SDP: c.passing(answer.SDP), ID: d.ID})
		}
	})
}

// passes reports whether the client's network allows the transport of a candidate.
func (c *client) passes(candidate string) bool {
	only := c.only.Load()
	return only == nil || strings.Contains(candidate, " "+*only+" ")
}

// passing returns a description without the candidates that the client's network blocks.
func (c *client) passing(sdp string) string {
	var out strings.Builder
	for line := range strings.Lines(sdp) {
		if !strings.HasPrefix(line, "a=candidate:") || c.passes(line) {
			out.WriteString(line)
		}
	}
	if c.rewrite != nil {
		return c.rewrite(out.String())
	}
	return out.String()
}

func (c *client) flush(pc *webrtc.PeerConnection) {
	c.mu.Lock()
	list := c.pending[pc]
	c.pending[pc] = nil
	c.mu.Unlock()
	for _, x := range list {
		c.fail(pc.AddICECandidate(x))
	}
}

func (c *client) SendCandidate(target Target, text string) {
	pc := c.pub
	if target == Subscriber {
		pc = c.sub
	}
	c.do(func() {
		var init webrtc.ICECandidateInit
		c.fail(json.Unmarshal([]byte(text), &init))
		if !c.passes(init.Candidate) {
			return
		}
		if c.rewrite != nil {
			init.Candidate = c.rewrite(init.Candidate)
		}
		if pc.RemoteDescription() == nil {
			c.mu.Lock()
			c.pending[pc] = append(c.pending[pc], init)
			c.mu.Unlock()
			return
		}
		c.fail(pc.AddICECandidate(init))
	})
}

func (c *client) NeedSections(audios, videos int) {
	c.mu.Lock()
	c.asked = append(c.asked, [2]int{audios, videos})
	c.mu.Unlock()
	c.do(func() { c.addSections(audios, videos) })
	c.negotiate()
}

func (c *client) addSections(audios, videos int) {
	for i := range audios + videos {
		kind := webrtc.RTPCodecTypeAudio
		if i >= audios {
			kind = webrtc.RTPCodecTypeVideo
		}
		_, err := c.pub.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		c.fail(err)
	}
}

func (c *client) fail(err error) {
	if err != nil {
		c.mu.Lock()
		c.failures = append(c.failures, err)
		c.mu.Unlock()
	}
}

func (c *client) NegotiationFailed(_ Target, err error) { c.fail(err) }

func (c *client) Published(src mesh.Source, media *rtpstream.Source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.published[src.ID] = Subscribe{Publisher: "PA_" + mesh.ParticipantID(src.Name), Source: src, Media: media}
}

func (c *client) Unpublished(id mesh.SourceID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = append(c.gone, id)
}

func (c *client) DemandChanged(id mesh.SourceID, d rtpstream.Demand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.demand[id] = d
}

func (c *client) PausedChanged(list []Paused) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range list {
		c.paused[p.Source] = p.Paused
	}
}

func (c *client) CodecRefused(id mesh.SourceID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refused = append(c.refused, id)
}

func (c *client) Data(_ bool, label string, payload []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.data = append(c.data, label+":"+string(payload))
}

func (c *client) StateChanged(s State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.states = append(c.states, s)
}

// eventually waits for a condition on the client's state, under its lock.
func (c *client) eventually(what string, condition func() bool) {
	c.t.Helper()
	ok := false
	deadline := time.Now().Add(patience)
	for !ok && time.Now().Before(deadline) {
		c.mu.Lock()
		ok = condition()
		c.mu.Unlock()
		if !ok {
			time.Sleep(5 * time.Millisecond) // polling a condition
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	require.True(c.t, ok, "%s; failures %v, asked %v, states %v", what, c.failures, c.asked, c.states)
}

func (c *client) connected() {
	c.t.Helper()
	c.eventually("connected", func() bool { return len(c.states) > 0 && c.states[len(c.states)-1] == Connected })
}

func (c *client) noFailures() {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	require.Empty(c.t, c.failures)
}

func (c *client) count(track string) int { return len(c.got[track]) }

// firstMedia returns a track's first packet with a payload: padding announces a stream whose media is late. The caller holds mu.
func (c *client) firstMedia(track string) received {
	for _, r := range c.got[track] {
		if len(r.payload) > 0 {
			return r
		}
	}
	return received{}
}

// idleSFU returns an SFU without sockets that does not run.
func idleSFU(cfg Config) *SFU {
	reg := prometheus.NewRegistry()
	s := &SFU{cfg: cfg, log: slog.New(slog.DiscardHandler), media: media.NewForwarder(media.Config{EgressPackets: 64}, reg)}
	s.metrics = newMetrics(reg, s.media)
	return s
}
