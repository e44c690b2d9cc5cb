package media

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pion/rtp"

	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// stamp ends each payload of an encoder.
type stamp struct {
	at       time.Duration
	key      bool // The packet begins a keyframe.
	encoding int
}

func (s stamp) put(payload []byte) {
	end := payload[len(payload)-6:]
	binary.BigEndian.PutUint32(end, uint32(s.at.Milliseconds()))
	if end[5] = byte(s.encoding); s.key {
		end[4] = 1
	}
}

func stampOf(payload []byte) stamp {
	end := payload[len(payload)-6:]
	return stamp{time.Duration(binary.BigEndian.Uint32(end)) * time.Millisecond, end[4] == 1, int(end[5])}
}

const phoneAudio = 1 // SSRC

// phone receives one microphone and its cameras as libwebrtc does. It is guarded by the mutex of its path.
type phone struct {
	g      *Downlink
	uplink *testnet.Shaper
	tiles  []*tile
	audio  []heardPacket
}

// tile decodes one camera.
type tile struct {
	video *Sender

	packets      map[uint16]videoPacket // not decoded yet
	asked        map[uint16]int         // NACKs for each missing packet
	next, newest uint16
	begun        bool
	decodes      bool
	waitsSince   time.Time
	frames       []cellular.Frame
}

func newTile(video *Sender) *tile {
	return &tile{video: video, packets: map[uint16]videoPacket{}, asked: map[uint16]int{}}
}

type videoPacket struct {
	stamp
	last bool
}

type heardPacket struct {
	sent, arrived time.Time
	flushes       bool
}

// headers returns the bytes of IP and UDP that count against a phone's link.
func (p *phone) headers() int {
	if p == nil {
		return 0
	}
	return 28
}

func (p *phone) send(bytes int, arrive func()) {
	if due, v := p.uplink.Packet(time.Now(), bytes+50); v == testnet.Pass {
		time.AfterFunc(time.Until(due), arrive)
	}
}

func (p *phone) sendFeedback(raw []byte) {
	p.send(len(raw), func() {
		p.g.bandwidth.takeFeedback(raw)
		p.g.queueReportedLosses(raw, p.g.forwarder.Now())
	})
}

func (p *phone) receive(h *rtp.Header, payload []byte, sent time.Time) {
	if len(payload) == 0 {
		return
	}
	if h.SSRC == phoneAudio {
		p.audio = append(p.audio, heardPacket{sent, time.Now(), h.PayloadType == 13})
	}
	for _, t := range p.tiles {
		switch b := t.video.bound.Load(); h.SSRC {
		case b.SSRC:
			t.receive(h.SequenceNumber, h.Marker, payload)
		case b.RTXSSRC:
			t.receive(binary.BigEndian.Uint16(payload), h.Marker, payload)
		}
	}
}

func (t *tile) receive(n uint16, last bool, payload []byte) {
	if !t.begun {
		t.begun, t.next, t.newest = true, n-32, n
	}
	for ; int16(n-t.newest) > 0; t.newest++ {
		t.asked[t.newest+1] = 0
	}
	if delete(t.asked, n); int16(n-t.next) >= 0 {
		t.packets[n] = videoPacket{stampOf(payload), last}
		t.decode()
	}
}

// decode shows the complete frames that follow the last one or a keyframe.
func (t *tile) decode() {
	whole := t.decodes
	for n := t.next; n != t.newest+1; n++ {
		x, ok := t.packets[n]
		if whole = ok && (whole || x.key); !whole || !x.last {
			continue
		}
		for ; t.next != n+1; t.next++ {
			delete(t.packets, t.next)
		}
		t.decodes, t.waitsSince = true, time.Now()
		t.frames = append(t.frames, cellular.Frame{Captured: t.video.down.forwarder.start.Add(x.at), Shown: time.Now().Add(cellular.Devices), Width: 320 << x.encoding})
	}
}

// tick sends what is due each 100 ms: the phone's own audio, NACKs, and a PLI after three seconds without a frame.
func (p *phone) tick() {
	p.send(1400, func() { p.g.bandwidth.heardAt.Store(int64(p.g.forwarder.Now())) })
	for _, t := range p.tiles {
		p.requestMissing(t)
	}
}

func (p *phone) requestMissing(t *tile) {
	var pairs []byte
	var missing []uint16
	for n := range t.asked {
		if t.asked[n]++; t.asked[n] == 100 {
			delete(t.asked, n)
		}
		missing = append(missing, n)
	}
	slices.Sort(missing)
	for _, n := range missing {
		pairs = binary.BigEndian.AppendUint32(pairs, uint32(n)<<16)
	}
	if len(pairs) > 0 {
		p.send(12+len(pairs)/8, func() { p.g.queueNACK(t.video.bound.Load().SSRC, pairs, p.g.forwarder.Now()) })
	}
	if time.Since(t.waitsSince) > 3*time.Second {
		t.waitsSince = time.Now()
		p.send(12, func() { t.video.recoverPicture(p.g.forwarder.Now()) })
	}
}

// late returns the shares of a period's audio that did not arrive in time, and that was not played in time. NetEq aims at the 95th percentile
// of each half second's longest delay, relative to the shortest of two seconds (underrun_optimizer.cc).
func (p *phone) late(from, to time.Time) (arrived, played float64) {
	const bucket, limit = 20 * time.Millisecond, cellular.LateAfter - cellular.Devices
	histogram := [100]float64{1}
	var longest, target, playout time.Duration
	var since time.Time
	oldest, updates := 0, 0.0
	for i, a := range p.audio {
		delay := a.arrived.Sub(a.sent)
		if a.flushes {
			oldest, updates, longest, target, playout, since = i, 0, 0, 4*bucket, 0, a.arrived
			continue
		}
		for a.sent.Sub(p.audio[oldest].sent) > 2*time.Second {
			oldest++
		}
		least := delay
		for _, b := range p.audio[oldest:i] {
			least = min(least, b.arrived.Sub(b.sent))
		}
		if a.arrived.Sub(since) > 500*time.Millisecond {
			updates++
			keep := min(0.983, 1-2/(updates+1))
			for j := range histogram {
				histogram[j] *= keep
			}
			histogram[min(longest/bucket, 99)] += 1 - keep
			since, longest, target = a.arrived, 0, 0
			for sum := 0.0; sum < 0.95; target += bucket {
				sum += histogram[target/bucket]
			}
		}
		longest = max(longest, delay-least)
		playout = max(delay, playout+min(max(least+target-playout, -bucket/6), bucket/6))
		if a.sent.After(from) && a.sent.Before(to) && delay <= limit {
			if arrived++; playout <= limit {
				played++
			}
		}
	}
	all := float64(to.Sub(from) / bucket)
	return 1 - arrived/all, 1 - played/all
}
