package media

import (
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file counts how well a client's media is delivered. The difference of two readings describes the time between them.

// Counters has the counters of a client's media. Each may begin anew, as when the client publishes or subscribes again.
type Counters struct {
	Published     map[mesh.SourceID]PublishedCounters
	Subscriptions map[mesh.SourceID]SubscriptionCounters
	Feedback      Delivery // covers all packets to the client that have a transport-wide sequence number
}

// Delivery counts packets between a client and the node, before repair.
type Delivery struct{ Packets, Lost int64 }

// PublishedCounters has the counters of a source that a client sends.
type PublishedCounters struct {
	Delivery
	Encodings []rtpstream.Stats
	Demand    rtpstream.EncodingSet // The client is told to send these.
	Frozen    time.Duration         // No encoding had a picture for this long, although one was wanted.
}

// SubscriptionCounters has the counters of a source that a client receives.
type SubscriptionCounters struct {
	Since          time.Duration // when the counters began, by the Forwarder's clock
	Packets, Bytes int64
	Missing        int64         // packets that never reached the node, so the client sees gaps
	Reported       Delivery      // follows the client's receiver reports, and leaves out Missing
	Jitter         time.Duration // from the latest receiver report
	Redundant      bool          // Audio packets have RED.

	Frames int64
	Frozen time.Duration // No picture was sent for this long, although the client wanted one.
	// A video has Sizes encodings or spatial layers, of which 0 is the smallest. Size is sent, and Wanted would be without the limit of the client's
	// bandwidth. Each is −1 for none.
	Sizes, Size, Wanted int
}

// Counters returns the counters of the client. It may be called from any goroutine.
func (g *Downlink) Counters() Counters {
	now := g.forwarder.Now()
	_, path := g.bandwidth.stats()
	c := Counters{Feedback: Delivery{path.Reported, path.Lost}}
	if p := g.receivers.Load(); p != nil {
		c.Published = make(map[mesh.SourceID]PublishedCounters, len(*p))
		for _, r := range *p {
			c.Published[r.Source.ID] = r.counters(now)
		}
	}
	if p := g.senders.Load(); p != nil {
		c.Subscriptions = make(map[mesh.SourceID]SubscriptionCounters, len(*p))
		for _, s := range *p {
			if s.active.Load() {
				c.Subscriptions[s.id] = s.counters(now)
			}
		}
	}
	return c
}

func (r *Receiver) counters(now time.Duration) PublishedCounters {
	c := PublishedCounters{Encodings: make([]rtpstream.Stats, r.Media.Info.Encodings)}
	for e := range c.Encodings {
		c.Encodings[e] = r.Media.Stream(uint8(e)).Stats()
	}
	r.in.mu.Lock()
	for _, s := range r.in.streams {
		if x := &s.reception; s.receiver == r && x.begun {
			expected := int64(x.newest - x.first + 1)
			c.Packets, c.Lost = c.Packets+expected, c.Lost+expected-int64(x.packets)
		}
	}
	r.in.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	c.Demand, c.Frozen = r.demanded, r.pictures.frozenUntil(now)
	return c
}

func (s *Sender) counters(now time.Duration) SubscriptionCounters {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := SubscriptionCounters{
		Since: s.delivery.since, Packets: int64(s.total.Packets), Bytes: int64(s.total.Bytes), Missing: s.missingLocked(),
		Reported: s.delivery.reported, Jitter: s.delivery.jitter, Redundant: s.bound.Load().redundant(),
	}
	if s.kind == mesh.Video {
		c.Frames, c.Frozen = s.pictures.count, s.pictures.frozenUntil(now)
		c.Sizes, c.Size, c.Wanted = s.choice.Sizes(s.rewriter.Current(), s.media.Stream(0).Structure())
	}
	return c
}

// redundant reports whether audio packets have RED. b may be nil.
func (b *Binding) redundant() bool {
	return b != nil && (b.RED.added || b.RED.From != 0 && b.RED.To != 0 && !b.RED.spared)
}

// missingLocked returns how many sequence numbers of the outgoing stream have had no media.
func (s *Sender) missingLocked() int64 {
	if s.total.Packets == 0 {
		return 0
	}
	return int64(s.rewriter.Newest() - s.delivery.first + 1 - s.total.Packets)
}

// reportedDelivery follows the receiver reports on a subscription.
type reportedDelivery struct {
	since    time.Duration
	first    uint64 // extended sequence number of the first packet with media
	begun    bool   // A report has come.
	base     Delivery
	reported Delivery // counts from base, which is the first report
	jitter   time.Duration
}

// countReportLocked takes the counters of a receiver report. The client counts gaps from before this node as losses, and does not count a loss that
// was repaired on the stream itself.
func (s *Sender) countReportLocked(r rtcp.ReceptionReport, b *Binding) {
	lost := int64(int32(r.TotalLost<<8)>>8) - s.missingLocked() // The field has 24 bits and a sign.
	if b.RTXSSRC == 0 {
		lost += int64(s.total.Retransmits)
	}
	d, packets := &s.delivery, int64(s.total.Packets)
	if !d.begun {
		d.begun, d.base = true, Delivery{packets, lost}
	}
	d.reported = Delivery{packets - d.base.Packets, lost - d.base.Lost}
	d.jitter = time.Duration(r.Jitter) * time.Second / time.Duration(max(s.media.Info.ClockRate, 1))
}

// settlingTime is how long after its first picture a video cannot freeze: encoders and estimates of bandwidth are still starting.
const settlingTime = 3 * time.Second

// pictures counts the pictures of a video, and the time between those that are further apart than rtpstream.FreezeAfter.
type pictures struct {
	count  int64
	latest time.Duration // A freeze counts from here. It is 0 while no picture is expected.
	frozen time.Duration
}

func (p *pictures) add(now time.Duration) {
	p.count++
	if p.latest == 0 {
		p.latest = now + settlingTime
	}
	p.frozen, p.latest = p.frozenUntil(now), max(p.latest, now)
}

// rest expects no picture before the next one.
func (p *pictures) rest(now time.Duration) { p.frozen, p.latest = p.frozenUntil(now), 0 }

// frozenUntil includes a freeze that still goes on.
func (p *pictures) frozenUntil(now time.Duration) time.Duration {
	if p.latest != 0 && now-p.latest > rtpstream.FreezeAfter {
		return p.frozen + now - p.latest
	}
	return p.frozen
}

// countPicture counts the last packet of a picture.
func (r *Receiver) countPicture(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.demanded != 0 {
		r.pictures.add(now)
	}
}

// restIfUnwantedLocked keeps a video that the client has hidden from counting as frozen.
func (s *Sender) restIfUnwantedLocked(now time.Duration) {
	if s.choice.Ideal == layers.NoEncoding {
		s.pictures.rest(now)
	}
}
