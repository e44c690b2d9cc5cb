package localroom

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu"
)

// This file makes the samples of a timeline. Each is the difference of two readings of counters, so it says nothing of the time before its span. The
// quality that clients are shown is smoothed instead (quality.go).

const (
	minSpan = time.Second
	// fewPackets is the least number of which a share is taken, so that one loss in a silence does not look like many.
	fewPackets = 50
	// smoothFrames is the frame rate from which a video has no impairment. Small sizes and dim light halve the usual one.
	smoothFrames = 12
	// heldBackFor is the time within which video that a ceiling has held back gets its keyframe.
	heldBackFor = 2 * time.Second
)

// reading has a client's counters at one moment.
type reading struct {
	at time.Time
	sfu.Counters
	node *nodeStats
}

func (s *Session) read() *reading {
	now := time.Now()
	return &reading{now, s.endpoint.Counters(), s.room.readNodeStats(now)}
}

// takeSample ends a span. Its sample is held until it is clear that no outage overlaps it.
func (s *Session) takeSample() {
	t := &s.timeline
	before := t.reading
	if before == nil || !t.open() || time.Since(before.at) < minSpan {
		return
	}
	t.reading = s.read()
	x := span{before: before, now: t.reading, rtt: cmp.Or(s.endpoint.Path().Latest, s.stats.RTT), find: s.findSource, mutes: s.room.mutes, frames: s.quality.frames}
	x.heldBack = s.endpoint.HeldBack(x.length() + heldBackFor)
	sample := x.sample()
	sample.Path, sample.Node = s.pathSince(before.node, x.now.node, sample.Down.FrozenMs), x.now.node.loadSince(before.node)
	if !t.outages.overlaps(sample) {
		t.held = append(t.held, sample)
	}
	if len(t.held) > maxHeld {
		t.held = slices.Delete(t.held, 0, 1)
	}
}

// maxHeld bounds the samples that wait. More only gather during a silence that is an outage.
const maxHeld = 4

// writeSamples writes the samples that have ended by a moment.
func (s *Session) writeSamples(until time.Time) {
	t := &s.timeline
	for len(t.held) > 0 && !t.held[0].At.After(until) {
		t.log.Sample(t.held[0])
		t.held = slices.Delete(t.held, 0, 1)
	}
}

// span is the time between two readings.
type span struct {
	before, now *reading
	rtt         time.Duration
	find        func(mesh.SourceID) (mesh.Source, bool)
	mutes       mutes
	frames      map[mesh.SourceID]float64 // usual frame rate of each camera that the client sends
	heldBack    bool                      // A ceiling has held back video, which therefore says nothing of the connection.
}

func (x *span) length() time.Duration { return x.now.at.Sub(x.before.at) }

// sample returns all but Path and Node.
func (x *span) sample() session.Sample {
	up, down := x.up(), x.down()
	return session.Sample{
		At: x.now.at, SpanMs: milliseconds(x.length()), RTTMs: milliseconds(x.rtt), Up: up.result(x.length()), Down: down.result(x.length()),
		MOS: float64(opinion(min(up.rating, down.rating))),
	}
}

// direction gathers the sources of one direction.
type direction struct {
	session.Direction
	bytes  int64
	jitter map[mesh.MediaKind]time.Duration
	rating float64
}

func (x *span) newDirection() direction {
	return direction{jitter: map[mesh.MediaKind]time.Duration{}, rating: audioDelivery{rtt: x.rtt}.rating()}
}

// result prefers the jitter of audio, because that of video includes the time for sending a picture.
func (d *direction) result(length time.Duration) session.Direction {
	d.Kbps = int(float64(d.bytes)*8/1000/length.Seconds() + 0.5)
	d.JitterMs = milliseconds(cmp.Or(d.jitter[mesh.Audio], d.jitter[mesh.Video]))
	return d.Direction
}

func (x *span) up() direction {
	d := x.newDirection()
	var all sfu.Delivery
	for id, now := range x.now.Published {
		before, known := x.before.Published[id]
		if !known || now.Packets < before.Packets || len(before.Encodings) != len(now.Encodings) {
			before = sfu.PublishedCounters{Encodings: make([]rtpstream.Stats, len(now.Encodings))}
		}
		source, there := x.find(id)
		all.Packets, all.Lost = all.Packets+now.Packets-before.Packets, all.Lost+now.Lost-before.Lost
		for e, stats := range now.Encodings {
			if was := &before.Encodings[e]; there && stats.Packets > was.Packets {
				d.bytes += int64(stats.Bytes - was.Bytes)
				d.jitter[source.Kind] = max(d.jitter[source.Kind], stats.Jitter)
			}
		}
		switch {
		case !there || !x.mutes.flowed(&source, x.before.at):
		case source.Kind == mesh.Audio:
			is, was := &now.Encodings[0], &before.Encodings[0]
			lost := int64(is.Lost - was.Lost)
			d.rateAudio(audioDelivery{rtt: x.rtt, loss: share(lost, int64(is.Packets-was.Packets)+lost), redundant: source.RED != 0})
		default:
			d.addVideo(&source, x.publishedVideo(id, &before, &now), x.length())
		}
	}
	d.Loss = share(all.Lost, all.Packets)
	return d
}

// publishedVideo compares the largest encoding that has mostly come with the largest that was wanted all the time.
func (x *span) publishedVideo(id mesh.SourceID, before, now *sfu.PublishedCounters) video {
	v := video{sizes: len(now.Encodings), size: -1, wanted: -1, frozen: now.Frozen - before.Frozen, usualRate: x.frames[id]}
	var most int64
	for e := range now.Encodings {
		if !(before.Demand & now.Demand).Has(uint8(e)) {
			continue
		}
		v.wanted = e
		if frames := int64(now.Encodings[e].Frames - before.Encodings[e].Frames); frames > most/2 {
			v.size, v.frames, most = e, frames, max(most, frames)
		}
	}
	return v
}

// down takes the loss from transport-wide feedback. Clients send that only while they receive video, and some never, so receiver reports stand in.
func (x *span) down() direction {
	d := x.newDirection()
	var reported sfu.Delivery
	var audio []audioDelivery
	for id, now := range x.now.Subscriptions {
		before, known := x.before.Subscriptions[id]
		if known = known && before.Since == now.Since; !known {
			before = sfu.SubscriptionCounters{}
		}
		d.bytes += now.Bytes - before.Bytes
		reported.Packets += now.Reported.Packets - before.Reported.Packets
		reported.Lost += now.Reported.Lost - before.Reported.Lost
		source, there := x.find(id)
		if there && now.Packets > before.Packets {
			d.jitter[source.Kind] = max(d.jitter[source.Kind], now.Jitter)
		}
		switch {
		case !there || !known || !x.mutes.flowed(&source, x.before.at):
		case source.Kind == mesh.Audio && now.Packets > before.Packets:
			missing := now.Missing - before.Missing
			audio = append(audio, audioDelivery{rtt: x.rtt, loss: share(missing, now.Packets-before.Packets+missing), redundant: now.Redundant})
		case source.Kind == mesh.Video && !x.heldBack:
			v := video{sizes: now.Sizes, size: now.Size, wanted: now.Wanted, frames: now.Frames - before.Frames, frozen: now.Frozen - before.Frozen}
			if before.Wanted < 0 {
				v.wanted = -1
			}
			d.addVideo(&source, v, x.length())
		}
	}
	d.Loss = share(reported.Lost, reported.Packets)
	if is, was := x.now.Feedback, x.before.Feedback; is.Packets-was.Packets >= fewPackets {
		d.Loss = share(is.Lost-was.Lost, is.Packets-was.Packets)
	}
	for _, a := range audio {
		a.loss = together(a.loss, d.Loss)
		d.rateAudio(a)
	}
	return d
}

// rateAudio takes the losses to be independent of each other.
func (d *direction) rateAudio(a audioDelivery) {
	a.burst = 1 / max(1-a.loss, 0.01)
	d.rating = min(d.rating, a.rating())
}

// video is a camera or a screen during a span. size and wanted are 0 for the smallest of its sizes, and −1 for none.
type video struct {
	sizes, size, wanted int
	frames              int64
	frozen              time.Duration
	usualRate           float64 // 0 if it is not known
}

func (v *video) layer(size int) session.Layer {
	switch size {
	case -1:
		return session.NoVideo
	case v.sizes - 1:
		return session.High
	case 0:
		return session.Low
	}
	return session.Medium
}

// addVideo rates a video. A screen may not change for minutes, so it counts only while it has pictures, and never as frozen.
func (d *direction) addVideo(source *mesh.Source, v video, length time.Duration) {
	delivery := videoDelivery{frames: 1, bits: 1}
	if source.Type == mesh.SourceScreenShare {
		if v.frozen, v.usualRate = 0, 0; v.frames == 0 {
			return
		}
	}
	if v.wanted >= 0 {
		rate := float64(v.frames) / length.Seconds()
		layer, wanted, fps := v.layer(v.size), v.layer(v.wanted), int(rate+0.5)
		if cmp.Or(cmp.Compare(wanted-layer, d.Wanted-d.Layer), cmp.Compare(wanted, d.Wanted), cmp.Compare(d.FPS, fps)) > 0 {
			d.Layer, d.Wanted, d.FPS = layer, wanted, fps
		}
		if delivery.missing = min(v.wanted-v.size, 2); v.usualRate > 0 {
			delivery.frames = rate / min(v.usualRate, smoothFrames)
		}
		if v.frames == 0 && length >= startTime { // The counters know of no freeze before the first picture.
			v.frozen = length
		}
	}
	frozen := min(max(v.frozen, 0), length)
	d.FrozenMs = max(d.FrozenMs, milliseconds(frozen))
	delivery.frozen = frozen.Seconds() / max(length, qualityInterval).Seconds()
	d.rating = min(d.rating, delivery.rating())
}

// share returns the share that some packets have of all.
func share(some, all int64) float64 {
	return min(float64(max(some, 0))/float64(max(all, fewPackets)), 1)
}

// together returns the share of packets that are lost on either of two ways.
func together(a, b float64) float64 { return a + b - a*b }

// milliseconds rounds up, so that only nothing is 0.
func milliseconds(d time.Duration) int {
	return int((max(d, 0) + time.Millisecond - 1) / time.Millisecond)
}
