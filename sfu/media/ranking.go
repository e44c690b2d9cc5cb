package media

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file finds the order of encodings that their publisher has not announced. Everything after the receiver takes the number of
// an encoding for its rank, so the first packets wait here until layers.Ranking has decided which stream they belong to.

// maxUnranked is the number of packets that may wait for a rank: a second at 20 Mbit/s.
const maxUnranked = 2048

// ranking is the state of a receiver that measures its encodings. It is guarded by the uplink's mutex.
type ranking struct {
	*layers.Ranking
	offered []string   // the RIDs in the client's order
	waiting []unranked // retained
}

type unranked struct {
	*rtpstream.Packet
	encoding uint8
}

// NewMeasuringReceiver is NewReceiver for encodings whose order is unknown. See Receiver.Measured.
func (in *Uplink) NewMeasuringReceiver(src mesh.Source, rids, offered []string) *Receiver {
	return in.newReceiver(src, rids, offered, &ranking{Ranking: layers.NewRanking(src.MIMEType, len(rids)), offered: offered})
}

// Measured returns the RIDs and sizes of the encodings from the lowest to the highest, as far as they have been measured, or nil. The
// result must not be modified.
func (r *Receiver) Measured() []mesh.Encoding {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.measured
}

// awaitsRank reports whether the number of an encoding may still change.
func (r *Receiver) awaitsRank(encoding uint8) bool {
	return r.ranking != nil && !r.ranking.Ranked(encoding)
}

// hold keeps a packet of an encoding that has no rank, and passes on all that wait once the ranks are known.
func (r *Receiver) hold(p *rtpstream.Packet, encoding uint8, now time.Duration) {
	x := r.ranking
	if len(p.Payload()) == 0 && len(x.waiting) == 0 { // padding says nothing about a rank
		return
	}
	x.waiting = append(x.waiting, unranked{p.Retain(), encoding})
	if len(p.Payload()) > 0 {
		rtpstream.DescribeAlone(r.Media.Info, p)
		if x.Note(encoding, p, now) && r.lastPictureAt[encoding].Swap(int64(now)) == 0 {
			r.RequestKeyframe(encoding, rtpstream.KeyframeForRepair)
		}
	}
	former := x.Rank(now, len(x.waiting) >= maxUnranked)
	if former == nil {
		return
	}
	r.renumber(former)
	waiting := x.waiting
	x.waiting = nil
	for _, w := range waiting {
		if e := uint8(slices.Index(former, int(w.encoding))); x.Ranked(e) { // otherwise only padding has come
			r.take(w.Packet, r.Media.Stream(e), now)
		}
		w.Release()
	}
}

// renumber gives each encoding its new number. The streams of those that change have had no packet.
func (r *Receiver) renumber(former []int) {
	rids, ssrcs, measured := make([]string, len(former)), r.SSRCs(), make([]mesh.Encoding, len(former))
	for e, was := range former {
		size := r.ranking.Size(e)
		rids[e], measured[e] = r.rids[was], mesh.Encoding{RID: r.rids[was], Width: size.Width, Height: size.Height}
		if r.ssrc[e].Store(ssrcs[was]); e != was {
			r.lastPictureAt[e].Store(0)
		}
	}
	r.rids = rids
	for _, s := range r.in.streams {
		if s.receiver == r {
			s.encoding = uint8(slices.Index(former, int(s.encoding)))
			s.stream = r.Media.Stream(s.encoding)
		}
	}
	r.mu.Lock()
	r.measured = measured
	r.encodings.Reorder(rids, r.ranking.offered)
	r.mu.Unlock()
	r.in.down.notifyEndpoint()
}

// releaseUnranked drops the packets that wait.
func (r *Receiver) releaseUnranked() {
	if r.ranking != nil {
		for _, w := range r.ranking.waiting {
			w.Release()
		}
		r.ranking.waiting = nil
	}
}
