package load

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// kind is the content of a payload type.
type kind uint8

const (
	kindUnknown kind = iota
	kindAudio
	kindVideo
	kindRepair // retransmissions
	kindOther  // redundancy
)

// subscriber receives the sources shown by its layout.
type subscriber struct {
	*peer
	load   *load
	name   string
	index  int  // determines its server and room
	unread bool // Scenario.Unread
	url    string
	socket *socket
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	got    chan struct{} // closed at the first packet

	missing chan missing // packets to be requested again

	screen screen // owned by the signalling reader

	mu       sync.Mutex
	kinds    [128]kind                // guarded by mu; by payload type
	sids     map[uint32]string        // guarded by mu; sources by SSRC
	hidden   map[string]time.Duration // guarded by mu; time until which a source was last paused or requested again
	feedback feedback                 // guarded by mu
	streams  []*stream                // guarded by mu
	marks    []mark                   // guarded by mu; counters of the streams at the start of the measurement
	delays   delays                   // guarded by mu
	times    joinTimes                // guarded by mu once it is connected
	pictures int                      // guarded by mu; number of keyframe requests
	blind    bool                     // guarded by mu; unread, and has received its first picture
}

// joinTimes are the times at which a subscriber reached the steps of its join.
type joinTimes struct {
	at        time.Duration // it started to connect
	connected time.Duration
	packet    time.Duration // first packet
	frame     time.Duration // first complete keyframe, or first audio packet without video
	frameAge  time.Duration // age of that keyframe
}

// screen is what a subscriber shows.
type screen struct {
	tiles map[string]tile // sources it shows
	heard map[string]bool // audio sources it subscribed to
	free  []tile
}

// place assigns a tile to a source. It reports false if none is free, or if the source has one.
func (s *screen) place(sid string, audio bool) bool {
	_, shown := s.tiles[sid]
	switch {
	case shown || s.heard[sid]:
		return false
	case audio:
		s.heard[sid] = true
		return true
	case len(s.free) > 0:
		s.tiles[sid], s.free = s.free[0], s.free[1:]
		return true
	}
	return false
}

// subscribe joins a room and receives until close.
func (l *load) subscribe(ctx context.Context, i int, name string) (*subscriber, error) {
	url, room := l.url(i), l.roomName(i)
	ctx, cancel := context.WithTimeout(ctx, l.sc.Patience)
	defer cancel()
	s := &subscriber{
		load: l, index: i, unread: l.unread(i), name: name, url: url, times: joinTimes{at: l.now()}, got: make(chan struct{}), missing: make(chan missing, 64),
		sids: map[uint32]string{}, hidden: map[string]time.Duration{},
		screen: screen{tiles: map[string]tile{}, heard: map[string]bool{}, free: layouts[l.sc.Layout]},
	}
	s.ctx, s.cancel = context.WithCancel(l.ctx)
	sig, err := dial(ctx, credentials{
		url: url, key: l.sc.Key, secret: l.sc.Secret, room: room, identity: name, autoSubscribe: s.screen.free == nil, hidden: l.sc.Hidden, bill: &l.bill,
	})
	if err != nil {
		s.cancel()
		return nil, err
	}
	if err := s.start(ctx, sig, url); err != nil {
		if s.peer == nil {
			s.cancel()
			sig.close()
		} else {
			s.close()
		}
		return nil, fmt.Errorf("%w (subscriber %s)", err, name)
	}
	return s, nil
}

func (s *subscriber) start(ctx context.Context, sig *signalling, url string) error {
	local, err := localAddr(url)
	if err != nil {
		return err
	}
	s.socket, err = s.openSocket(ctx, sig.join, local)
	if err != nil {
		return err
	}
	api, err := s.load.newAPI(s.socket, s.unread)
	if err != nil {
		s.socket.close()
		return err
	}
	pc, err := api.NewPeerConnection(peerConfig(s.load.certificates))
	if err != nil {
		s.socket.close()
		return fmt.Errorf("load: peer connection: %w", err)
	}
	s.peer = newPeer(sig, pc, livekit.SignalTarget_SUBSCRIBER)
	pc.OnTrack(func(t *webrtc.TrackRemote, _ *webrtc.RTPReceiver) { s.wg.Go(func() { s.read(t) }) })
	s.wg.Go(func() { s.sig.ping(s.ctx) })
	s.wg.Go(s.report)
	s.wg.Go(s.listen)
	if err := s.await(ctx, "connecting", s.connected); err != nil {
		return err
	}
	s.times.connected = s.load.now()
	return s.await(ctx, "waiting for media", s.got)
}

// listen reads signalling messages until the connection ends.
func (s *subscriber) listen() {
	for _, p := range s.sig.join.GetOtherParticipants() {
		s.show(p)
	}
	for {
		m, err := s.sig.receive(s.ctx)
		if err != nil {
			s.fail(err)
			return
		}
		switch m := m.GetMessage().(type) {
		case *livekit.SignalResponse_Offer:
			err = s.answer(m.Offer)
		case *livekit.SignalResponse_Trickle:
			err = s.trickle(m.Trickle)
		case *livekit.SignalResponse_Update:
			for _, p := range m.Update.GetParticipants() {
				s.show(p)
			}
		case *livekit.SignalResponse_StreamStateUpdate:
			s.paused(m.StreamStateUpdate)
		case *livekit.SignalResponse_Leave:
			err = fmt.Errorf("load: the server ended the connection: %s", m.Leave.GetReason())
		}
		if err != nil {
			s.fail(err)
		}
	}
}

// picturePatience is how long a picture may take to return after a mute, a pause or a change of size.
const picturePatience = 500 * time.Millisecond

// paused records the streams that the server pauses and resumes, which are not freezes.
func (s *subscriber) paused(m *livekit.StreamStateUpdate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range m.GetStreamStates() {
		s.hidden[x.GetTrackSid()] = s.load.now() + picturePatience
		if x.GetState() == livekit.StreamState_PAUSED {
			s.hidden[x.GetTrackSid()] = forever
		}
	}
}

const forever = time.Duration(1<<63 - 1)

func (s *subscriber) answer(offer *livekit.SessionDescription) error {
	s.learn(offer.GetSdp())
	if err := s.setRemote(webrtc.SDPTypeOffer, offer.GetSdp()); err != nil {
		return err
	}
	answer, err := s.pc.CreateAnswer(nil)
	if err != nil {
		return fmt.Errorf("load: answer: %w", err)
	}
	d, err := s.local(answer)
	if err != nil {
		return err
	}
	d.Id = offer.GetId()
	return s.sig.send(s.ctx, &livekit.SignalRequest{Message: &livekit.SignalRequest_Answer{Answer: d}})
}

// learn reads the meaning of payload types, SSRCs and header extensions from an offer.
func (s *subscriber) learn(text string) {
	var d sdp.SessionDescription
	if d.UnmarshalString(text) != nil {
		return // Pion will report the error
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range d.MediaDescriptions {
		msid, _ := m.Attribute("msid")
		_, sid, _ := strings.Cut(msid, " ")
		for _, a := range m.Attributes {
			number, rest, _ := strings.Cut(a.Value, " ")
			switch a.Key {
			case "rtpmap":
				if pt, err := strconv.Atoi(number); err == nil && pt >= 0 && pt < len(s.kinds) {
					s.kinds[pt] = kindOf(m.MediaName.Media, rest)
				}
			case "ssrc":
				if ssrc, err := strconv.ParseUint(number, 10, 32); err == nil && len(s.sids) < maxStreams {
					s.sids[uint32(ssrc)] = sid
				}
			case "extmap", "rtcp-fb":
				if !s.unread {
					s.feedback.learn(a.Key, number, rest)
				}
			}
		}
	}
}

func kindOf(media, codec string) kind {
	name, _, _ := strings.Cut(strings.ToLower(codec), "/")
	switch {
	case name == "rtx":
		return kindRepair
	case name == "red" || name == "ulpfec" || name == "flexfec-03":
		return kindOther
	case media == "audio":
		return kindAudio
	case media == "video":
		return kindVideo
	}
	return kindUnknown
}

// show subscribes to a participant's sources if the layout has free tiles.
func (s *subscriber) show(p *livekit.ParticipantInfo) {
	if layouts[s.load.sc.Layout] == nil || p.GetSid() == s.sig.join.GetParticipant().GetSid() {
		return
	}
	var fresh []string
	for _, t := range p.GetTracks() {
		if s.screen.place(t.GetSid(), t.GetType() == livekit.TrackType_AUDIO) {
			fresh = append(fresh, t.GetSid())
		}
	}
	if len(fresh) == 0 {
		return
	}
	_ = s.sig.send(s.ctx, &livekit.SignalRequest{Message: &livekit.SignalRequest_Subscription{Subscription: &livekit.UpdateSubscription{
		TrackSids: fresh, Subscribe: true,
		ParticipantTracks: []*livekit.ParticipantTracks{{ParticipantSid: p.GetSid(), TrackSids: fresh}},
	}}})
	for _, sid := range fresh {
		if t, ok := s.screen.tiles[sid]; ok {
			s.ask(s.ctx, sid, t, false)
		}
	}
}

// rearrange changes the size of a picture, or hides it for a while.
func (s *subscriber) rearrange(ctx context.Context, turn int) {
	var sids []string
	s.mu.Lock()
	for _, x := range s.streams {
		if x.video && x.sid != "" {
			sids = append(sids, x.sid)
		}
	}
	s.mu.Unlock()
	if len(sids) == 0 {
		return
	}
	sid := sids[turn%len(sids)]
	sizes := []tile{{320, 180}, {640, 360}, {1280, 720}}
	hide := turn%2 == 0
	s.ask(ctx, sid, sizes[turn/2%len(sizes)], hide)
	if hide && wait.For(ctx, muteTime/2) {
		s.ask(ctx, sid, sizes[turn/2%len(sizes)], false)
	}
}

// ask requests a size for a source from the server, like clients with adaptive stream.
func (s *subscriber) ask(ctx context.Context, sid string, t tile, hidden bool) {
	until := forever
	if !hidden {
		until = s.load.now() + picturePatience
	}
	s.mu.Lock()
	s.hidden[sid] = until
	s.mu.Unlock()
	_ = s.sig.send(ctx, &livekit.SignalRequest{Message: &livekit.SignalRequest_TrackSetting{TrackSetting: &livekit.UpdateTrackSettings{
		TrackSids: []string{sid}, Width: t.width, Height: t.height, Quality: livekit.VideoQuality_HIGH, Disabled: hidden,
	}}})
}

// close disconnects the subscriber. Its counters are kept.
func (s *subscriber) close() {
	s.peer.close()
	s.cancel()
	s.socket.close()
	s.wg.Wait()
}
