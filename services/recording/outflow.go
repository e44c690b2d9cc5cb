package recording

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file counts what a node sends of each project's recordings, and limits the HLS among it. A project is always
// served up to an equal share of HLSConfig.MaxMbps, and beyond that while the others leave some.

const (
	// meanOver is the time constant of the moving averages, and so the length of a burst.
	meanOver = 2 * time.Second
	// leastCharge is what a request counts for HLSConfig.MaxMbps at least, in bytes. It so limits the rate of
	// requests too.
	leastCharge = 16 << 10
	// idleAfter is the time without a request after which a project has no share.
	idleAfter = 5 * meanOver
	// viewerBits is what a viewer of HLS is taken to want, in bit/s: the largest rendition by default.
	viewerBits = 3e6
	maxViewers = 10_000
)

// outflow is safe for concurrent use.
type outflow struct {
	rate   float64 // bytes a second
	budget *ratelimit.Limiter

	mu     sync.Mutex
	flows  map[mesh.Project]*flow // guarded by mu; of the projects that are not idle
	totals map[mesh.Project]*Sent // guarded by mu
}

// flow is the HLS of one project. Its rates are moving averages in bytes a second.
type flow struct {
	at, askedAt             time.Time
	served, charged, wanted float64
	latest                  int     // bytes of the latest answer, by which a refused request is estimated
	allowed                 float64 // this node's part of the project's limit; 0: there is none
}

// Sent is what a node has sent of a project's recordings since its process began, in bytes.
type Sent struct{ HLS, Downloads uint64 }

func newOutflow(c HLSConfig) *outflow {
	rate := c.MaxMbps * 125_000
	return &outflow{
		rate: float64(rate), budget: ratelimit.New(ratelimit.PerSecond(rate, meanOver)),
		flows: map[mesh.Project]*flow{}, totals: map[mesh.Project]*Sent{},
	}
}

func (f *flow) advance(now time.Time) {
	kept := math.Exp(-max(0, now.Sub(f.at).Seconds()) / meanOver.Seconds())
	f.at, f.served, f.charged, f.wanted = now, f.served*kept, f.charged*kept, f.wanted*kept
}

func (o *outflow) flowLocked(p mesh.Project, now time.Time) *flow {
	f := o.flows[p]
	if f == nil {
		f = new(flow)
		o.flows[p] = f
	}
	f.advance(now)
	f.askedAt = now
	return f
}

// admitHLS returns ErrLimit if a request for HLS of a project is not to be served now.
func (s *Service) admitHLS(p mesh.Project) error {
	o, now, mbit := s.outflow, time.Now(), s.deps.Projects.Current().Of(p).Limits.Mbit
	o.mu.Lock()
	defer o.mu.Unlock()
	f := o.flowLocked(p, now)
	var refusal error
	switch {
	case mbit > 0 && (f.served > mbit*125_000 || f.allowed > 0 && f.served > f.allowed):
		refusal = fail(ErrLimit, "project %s has reached its limit of %g Mbit/s (limits.mbit): "+
			"put a CDN in front of the nodes, or ask the operator of this mesh to raise the limit", p, mbit)
	case f.charged > o.rate/float64(len(o.flows)) && o.budget.Delay(leastCharge, now) > 0:
		refusal = fail(ErrLimit, "node %s serves as much HLS as recording.hls.max_mbps allows: "+
			"put a CDN in front of it, or raise that", s.self)
	default:
		return nil
	}
	f.wanted += float64(f.latest) / meanOver.Seconds()
	return refusal
}

// charge counts an answer for the limits.
func (o *outflow) charge(p mesh.Project, bytes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now, charged := time.Now(), max(bytes, leastCharge)
	f, rate := o.flowLocked(p, now), float64(bytes)/meanOver.Seconds()
	f.served, f.wanted, f.latest = f.served+rate, f.wanted+rate, bytes
	f.charged += float64(charged) / meanOver.Seconds()
	if o.budget.Delay(charged, now) < meanOver { // What the shares add to a full node is no debt for longer.
		o.budget.Take(charged, now)
	}
}

// count adds bytes that have been sent to a project's usage.
func (o *outflow) count(p mesh.Project, more Sent) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.totals[p] == nil {
		o.totals[p] = new(Sent)
	}
	o.totals[p].HLS += more.HLS
	o.totals[p].Downloads += more.Downloads
}

func (o *outflow) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, f := range o.flows {
		if now.Sub(f.askedAt) > idleAfter {
			delete(o.flows, p)
		}
	}
}

// Sent returns what this node has sent to the viewers and downloaders of each project.
func (s *Service) Sent() map[mesh.Project]Sent {
	s.outflow.mu.Lock()
	defer s.outflow.mu.Unlock()
	all := make(map[mesh.Project]Sent, len(s.outflow.totals))
	for p, sent := range s.outflow.totals {
		all[p] = *sent
	}
	return all
}

// SetCeilings presents the HLS of each project as so many subscribers as it would have viewers. It calls ceiling with
// the bit rates that each gets and wants, and holds the project to the sum of the results. 0 is no ceiling.
func (s *Service) SetCeilings(ceiling func(p mesh.Project, used, wish int64) int64) {
	o, now := s.outflow, time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, f := range o.flows {
		f.advance(now)
		viewers := min(max(1, math.Ceil(8*f.wanted/viewerBits)), maxViewers)
		f.allowed = 0
		for range int(viewers) {
			f.allowed += float64(ceiling(p, int64(8*f.served/viewers), int64(8*f.wanted/viewers))) / 8
		}
	}
}

// sentFile counts what is read of a file as sent.
type sentFile struct {
	storage.File
	count func(bytes uint64)
}

func (f sentFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	f.count(uint64(n)) // #nosec G115 -- not negative
	return n, err
}

// send opens a file of an output for somebody with a link. Segments in MPEG-TS are HLS like the others.
func (s *Service) send(ctx context.Context, r *Recording, name string) (storage.File, error) {
	p, segment := r.project(), strings.HasSuffix(name, ".ts")
	if segment {
		if err := s.admitHLS(p); err != nil {
			return nil, err
		}
	}
	f, err := s.openOf(ctx, r, name)
	if err != nil {
		return nil, err
	}
	if segment {
		s.outflow.charge(p, int(f.Size()))
		return sentFile{f, func(n uint64) { s.outflow.count(p, Sent{HLS: n}) }}, nil
	}
	return sentFile{f, func(n uint64) { s.outflow.count(p, Sent{Downloads: n}) }}, nil
}
