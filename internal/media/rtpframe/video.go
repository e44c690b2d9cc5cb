package rtpframe

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const (
	// silentAfter is the silence of the current encoding after which the smaller ones are demanded too. They stay so for
	// standbyFor, so that a still screen does not start and stop encoders.
	silentAfter = 700 * time.Millisecond
	standbyFor  = 10 * time.Second
	// stoppedAfter is how far an encoding is behind another when it counts as stopped. A still screen has a picture each second.
	stoppedAfter = 1200 * time.Millisecond
	// sameMoment is how far apart the keyframes of several encodings arrive that answer one request.
	sameMoment = 100 * time.Millisecond
	// samePicture is less than the time between two pictures, and more than the times of one differ between encodings.
	samePicture = 8 * time.Millisecond
	// keyframeEvery is the time after which a keyframe is requested, so that players can seek. The request is repeated after
	// keyframeAgain.
	keyframeEvery = time.Minute
	keyframeAgain = 10 * time.Second
)

// buffers holds the memory in which frames are put together. Assemblers that are flushed in turn share a few, which stay in the cache.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// video writes the pictures of the best encoding that arrives. It changes to another at a keyframe of that one.
type video struct {
	sub          *rtpstream.Subscription
	out          *output
	depacketizer depacketizer
	lanes        []*lane // by encoding
	current      *lane   // nil until a keyframe has come
	replay       bool    // the output may begin with pictures from the past
	keyframeDue  time.Duration
	standbyUntil time.Duration
}

func newVideo(c Config, codec codec, sub *rtpstream.Subscription, out *output) *video {
	v := &video{sub: sub, out: out, replay: c.Replay, depacketizer: depacketizer{mime: codec.mime, encrypted: c.Encrypted}}
	sub.SetDemand(rtpstream.Everything(rtpstream.AllEncodings))
	canReplay := false
	for e := range uint8(c.Source.Info.Encodings) {
		s := c.Source.Stream(e)
		v.lanes = append(v.lanes, newLane(codec, timing{stream: s, clock: c.Clock, rate: int64(codec.rate), stats: &out.stats}))
		canReplay = canReplay || v.replay && s.CanReplay(s.Stats().LastPacket, MaxFrameBytes)
	}
	if !canReplay {
		v.requestAny()
	}
	return v
}

func (v *video) add(h held) {
	l := v.lanes[h.Stream.Encoding]
	if h.Past && l != v.current && (v.current != nil || !v.replay) { // these pictures are older than those that were written
		h.Release()
		return
	}
	if len(h.Payload()) > 0 {
		l.timing.note(h)
		l.heard = true
	}
	l.insert(h)
}

func (v *video) drain(now, giveUp time.Duration) {
	if v.current == nil && v.replay {
		for _, l := range v.lanes {
			l.addReplay()
		}
	}
	v.rank()
	buf := buffers.Get().(*[]byte)
	for v.advance(buf, giveUp) {
	}
	buffers.Put(buf)
	for _, l := range v.lanes {
		if l != v.current && !l.outranks(v.current) || len(l.packets) > maxWindowPackets {
			l.reset()
		}
	}
	v.demand(now)
	v.request(now)
}

// rank orders the encodings: first those that flow, then those that are available, then by size.
func (v *video) rank() {
	newest := -forever
	for _, l := range v.lanes {
		if l.heard {
			newest = max(newest, l.timing.newestAt)
		}
	}
	available := v.sub.Source().Available()
	for e, l := range v.lanes {
		switch {
		case !l.heard || newest-l.timing.newestAt > stoppedAfter:
			l.rank = 0
		case available.Has(uint8(e)):
			l.rank = 1 + e + rtpstream.MaxEncodings
		default:
			l.rank = 1 + e
		}
	}
}

// advance writes the current encoding up to the keyframe of a better one, and reports whether it has changed to that one.
func (v *video) advance(buf *[]byte, giveUp time.Duration) (changed bool) {
	var to *lane
	var key picture
	hold := forever // a better encoding's keyframe has begun to arrive, and takes the place of the pictures from here on
	for _, l := range v.lanes {
		if !l.outranks(v.current) {
			continue
		}
		if pic, ok := l.seekKeyframe(giveUp); ok {
			lead := max(key.first.at, v.out.begin) - max(pic.first.at, v.out.begin)
			if to == nil || lead > sameMoment || lead > -sameMoment && l.rank > to.rank {
				to, key = l, pic
			}
		} else if i := l.keyframeIndex(); i >= 0 && l.packets[i].at > giveUp {
			hold = min(hold, l.packets[i].at-sameMoment)
		}
	}
	if to == nil {
		v.writeCurrent(buf, giveUp, hold, forever)
		return false
	}
	to.timing.begun = false
	if v.current != nil {
		v.writeCurrent(buf, forever, forever, to.stamp(key)-samePicture)
		v.current.reset()
		v.out.stats.Switches++
	}
	v.current, v.out.stats.Encoding = to, to.timing.stream.Encoding
	return true
}

// writeCurrent writes the pictures of the current encoding that arrived before hold and have a time before until.
func (v *video) writeCurrent(buf *[]byte, giveUp, hold, until time.Duration) {
	for l := v.current; l != nil; {
		pic, ok := l.scan(giveUp)
		if !ok || pic.first.at >= hold {
			return
		}
		at := l.stamp(pic)
		if at >= until {
			return
		}
		lost, decodable := l.references.admit(pic)
		if decodable && !v.write(buf, l, pic, at) {
			l.references.breakAll()
			v.out.stats.Malformed++
			decodable = false
		}
		if v.out.stats.Missing += lost; !decodable {
			v.out.stats.Missing++
		}
		l.consume(pic)
	}
}

func (v *video) write(buf *[]byte, l *lane, pic picture, at time.Duration) bool {
	data, keyframe, ok := v.depacketizer.appendFrame((*buf)[:0], pic)
	switch {
	case !ok || len(data) == 0 || len(data) > MaxFrameBytes:
		return false
	case !keyframe && (l.references.needKeyframe() || pic.first.PayloadType != l.payloadType):
		return false
	case !v.out.begun && !v.depacketizer.describe(&v.out.header, data, pic):
		return false
	}
	*buf = data
	frame := Frame{At: at, Keyframe: keyframe, Data: data}
	if _, ok := l.bFrame(pic); ok {
		l.order.run++
		return v.out.put(frame)
	}
	if !v.out.write(frame, pic.first.at) {
		return false
	}
	if l.units != nil {
		l.order.addAnchor(anchor{pic.last.ExtTimestamp, v.out.stats.End})
	}
	if keyframe {
		l.references.restart()
		l.payloadType, v.keyframeDue = pic.first.PayloadType, pic.first.at+keyframeEvery
	}
	return true
}

func (v *video) release() {
	for _, l := range v.lanes {
		l.reset()
	}
}

// demand asks for the current encoding and the larger ones, and for the smaller ones while the current one is in doubt.
func (v *video) demand(now time.Duration) {
	set, source := rtpstream.AllEncodings, v.sub.Source()
	if l := v.current; l != nil {
		e := l.timing.stream.Encoding
		if now-l.timing.newestAt > silentAfter && !source.Muted() || !source.Available().Has(e) {
			v.standbyUntil = now + standbyFor
		}
		if now >= v.standbyUntil {
			set &^= 1<<e - 1
		}
	}
	v.sub.SetDemand(rtpstream.Everything(set))
}

// request asks for the keyframes that are needed. The producer merges and throttles requests. One for repair is sent sooner, and
// is used whenever the output has no picture meanwhile.
func (v *video) request(now time.Duration) {
	if v.sub.Source().Muted() {
		return
	}
	l, best := v.current, v.current
	for _, other := range v.lanes {
		if other.outranks(best) {
			best = other
		}
	}
	switch {
	case best == nil:
		v.requestAny()
		return
	case best == l:
	case l == nil || best.timing.stream.Encoding < l.timing.stream.Encoding || l.rank == 0:
		v.requestOf(best, rtpstream.KeyframeForRepair)
		return
	default:
		v.requestOf(best, rtpstream.KeyframeForJoin)
	}
	switch {
	case !v.sub.Source().Available().Has(l.timing.stream.Encoding) && best == l:
		v.requestAny()
	case l.references.needKeyframe():
		v.requestOf(l, rtpstream.KeyframeForRepair)
	case l.references.stuck:
		v.requestOf(l, rtpstream.KeyframeForJoin)
	case now >= v.keyframeDue && now-l.timing.newestAt < stoppedAfter:
		v.requestOf(l, rtpstream.KeyframeForJoin)
		v.keyframeDue = now + keyframeAgain
	}
}

func (v *video) requestOf(l *lane, why rtpstream.KeyframeReason) {
	if l.keyframeIndex() < 0 {
		v.sub.RequestKeyframe(l.timing.stream.Encoding, why)
	}
}

// requestAny asks every available encoding for a keyframe, since it is not known which of them will flow.
func (v *video) requestAny() {
	for e, l := range v.lanes {
		if v.sub.Source().Available().Has(uint8(e)) {
			v.requestOf(l, rtpstream.KeyframeForRepair)
		}
	}
}
