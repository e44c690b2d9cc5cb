package nearest

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Candidates is the number of regions, the nearest on the map, whose RTT the mesh learns for a client.
const Candidates = 3

const (
	margin = 5 * time.Millisecond // A candidate has to beat the map's choice by this, beyond the spread of both.
	maxRTT = 5 * time.Second      // A longer round trip says nothing about a path.

	firstTrials   = 1.0 / 4  // share of clients that try a candidate of which nothing is known
	furtherTrials = 1.0 / 2  // share once the candidate looks better
	lateTrials    = 1.0 / 50 // share for a candidate that was worse, because paths change
	retryAfter    = time.Hour
	patientCalls  = 40 // Beyond so many calls of a network its trials become rarer: its clients may be unable to reach the candidate.
)

// Locator returns the place of an address, and its AS or 0. geo.File.Locate is one.
type Locator func(netip.Addr) (_ geo.Place, as uint32, ok bool)

// Chooser prepares the ranking of edges for clients, and learns from their calls.
type Chooser struct {
	locate Locator
	rules  rules
	table  *Table
}

// New returns a chooser. Without a table it learns nothing.
func New(locate Locator, list []Rule, table *Table) (*Chooser, error) {
	r, err := newRules(list)
	return &Chooser{locate: locate, rules: r, table: table}, err
}

// Request describes a client that needs an edge.
type Request struct {
	Client netip.Prefix // client's address (Host), or as much of it as a resolver tells; may be invalid
	Region mesh.Region  // The client prefers it. It may be empty.
	Trial  bool         // The client may be sent to a candidate in order to measure that.
}

// Plan is what is known of a client. The caller adds the room to Query, and ranks the edges with package geo.
type Plan struct {
	Query geo.Query
	Rule  *Rule  // operator's rule for the client, or nil
	AS    uint32 // 0 if unknown

	trial             bool // Query.Region is being tried.
	network, provider key  // 0 if nothing is learned under them
	candidates        [Candidates]candidate
	found             int // number of candidates, once they have been looked for
}

// candidate is one of the regions that are nearest on the map.
type candidate struct {
	region        mesh.Region
	hash          uint32
	km            float64
	own, provider Learned
}

func (c *candidate) byMap() time.Duration { return geo.ExpectedRTT(c.km) }

// learned prefers the network's own figure to its provider's.
func (c *candidate) learned() Learned {
	if !c.own.Trusted() && c.provider.Trusted() {
		return c.provider
	}
	return c.own
}

// Plan returns what is known of a client. edges are those that it may get.
func (c *Chooser) Plan(now time.Time, r Request, edges []geo.Edge) Plan {
	p := c.place(r, edges)
	own, hasOwn := c.table.get(p.network)
	provider, hasProvider := c.table.get(p.provider)
	if !hasOwn && !hasProvider || !p.findCandidates(edges) {
		return p
	}
	at := unix(now)
	for i := range p.found {
		c := &p.candidates[i]
		c.own, c.provider = own.find(c.hash).learned(at), provider.find(c.hash).learned(at)
		c.provider.OfProvider = true
	}
	p.weigh()
	if r.Trial && r.Region == "" {
		p.try(at)
	}
	return p
}

// place applies the rules and the database.
func (c *Chooser) place(r Request, edges []geo.Edge) Plan {
	client := plain(r.Client)
	p := Plan{Query: geo.Query{Client: r.Client.Addr(), Region: r.Region}, Rule: c.rules.find(client)}
	q := &p.Query
	switch {
	case p.Rule == nil:
		q.Place, p.AS, q.Known = c.locate(client.Addr())
	case p.Rule.Place != nil:
		q.Place, q.Known = *p.Rule.Place, true
	default:
		if q.Region == "" {
			q.Region = p.Rule.Region
		}
		// If the region has no edge that is healthy, its neighbours come next.
		if i := slices.IndexFunc(edges, func(e geo.Edge) bool { return e.Region == p.Rule.Region }); i >= 0 {
			q.Place, q.Known = geo.Place{Latitude: edges[i].Latitude, Longitude: edges[i].Longitude}, true
		} else {
			q.Place, p.AS, q.Known = c.locate(client.Addr())
		}
		return p
	}
	if q.Known && c.table != nil {
		p.network, p.provider = networkKey(client), providerKey(client, p.AS, q.Place)
	}
	return p
}

// findCandidates finds the nearest regions that take clients, nearest first, and reports whether there are any.
func (p *Plan) findCandidates(edges []geo.Edge) bool {
	if p.found > 0 || !p.Query.Known {
		return p.found > 0
	}
	var last mesh.Region // The nodes of a region are mostly listed together, and are in one place.
	for i := range edges {
		e := &edges[i]
		if !e.Healthy || e.Draining || e.Region == last || p.candidate(e.Region) != nil {
			continue
		}
		last = e.Region
		km := geo.Distance(p.Query.Place, geo.Place{Latitude: e.Latitude, Longitude: e.Longitude})
		at := p.found
		for at > 0 && km < p.candidates[at-1].km {
			at--
		}
		if at < Candidates {
			copy(p.candidates[at+1:], p.candidates[at:])
			p.candidates[at], p.found = candidate{region: e.Region, hash: regionHash(e.Region), km: km}, min(p.found+1, Candidates)
		}
	}
	return p.found > 0
}

func (p *Plan) candidate(r mesh.Region) *candidate {
	for i := range p.found {
		if p.candidates[i].region == r {
			return &p.candidates[i]
		}
	}
	return nil
}

// weigh puts the figures into the query. A region without a trusted figure stays behind the map's first choice, however bad that is.
func (p *Plan) weigh() {
	q := &p.Query
	q.Paths = make([]geo.Path, 0, Candidates)
	first := p.candidates[0].learned()
	if first.Calls > 0 {
		q.Paths = append(q.Paths, geo.Path{Region: p.candidates[0].region, RTT: first.RTT, Penalty: first.cost() - first.RTT})
		q.Unmeasured = max(first.cost()-p.candidates[0].byMap(), 0)
	}
	for i := 1; i < p.found; i++ {
		if l := p.candidates[i].learned(); l.Trusted() {
			q.Paths = append(q.Paths, geo.Path{Region: p.candidates[i].region, RTT: l.RTT, Penalty: l.cost() - l.RTT + doubt(l, first)})
		}
	}
}

// doubt returns by how much a candidate has to beat the map's first choice.
func doubt(l, first Learned) time.Duration { return l.Spread + first.Spread + margin }

// try sends some clients to the nearest candidate that may be much better than the best one so far. A network that has calls enough decides by its own
// figures, and the others by their provider's.
func (p *Plan) try(now uint32) {
	var all [Candidates]Learned
	figures, own := all[:p.found], slices.ContainsFunc(p.candidates[:], func(c candidate) bool { return c.own.Trusted() })
	best, doubts, calls := -1, time.Duration(0), 0.0
	for i := range figures {
		l := &figures[i]
		if *l = p.candidates[i].provider; own {
			*l = p.candidates[i].own
		}
		if calls += l.Calls; l.Trusted() && (best < 0 || l.cost()+doubt(*l, figures[0]) < figures[best].cost()+doubts) {
			if i > 0 {
				doubts = doubt(*l, figures[0])
			}
			best = i
		}
	}
	if best < 0 {
		return
	}
	var share float64
	var region mesh.Region
	least, patience := figures[best].cost(), patientCalls/calls
	for i, l := range figures {
		var s float64
		switch {
		case i == best:
		case l.Calls > 0 && !l.Trusted() && l.cost()+margin < least, l.odd > 0 && l.odd+gain < least:
			s = furtherTrials * min(1, 10*patience)
		case p.candidates[i].byMap()+gain > least && (l.Calls == 0 || l.cost()+gain > least):
		case l.Calls == 0, l.suspect:
			s = firstTrials * min(1, patience)
		case l.Age > retryAfter:
			s = lateTrials * min(1, 10*patience)
		}
		if s > share {
			share, region = s, p.candidates[i].region
		}
	}
	if share > 0 && p.lot(now, calls) < share {
		p.Query.Region, p.trial = region, true
	}
}

// lot returns a number from 0 to 1. It is the same for a client for up to ten seconds, unless its network has another call, so that the list which
// it was shown agrees with the edge that it gets.
func (p *Plan) lot(now uint32, calls float64) float64 {
	address := p.Query.Client.As16()
	h := fnv.New64a()
	_, _ = h.Write(binary.BigEndian.AppendUint64(address[:], uint64(now/10)<<32|uint64(math.Round(calls))))
	x := h.Sum64() * 0x9e3779b97f4a7c15 // FNV leaves the last bytes in the low bits. This spreads them.
	x = (x ^ x>>32) * 0x9e3779b97f4a7c15
	return float64(x>>11) / (1 << 53)
}

// Sample is what a node has measured of one client.
type Sample struct {
	// Client is the address at which the client gets its media. It has answered there, so unlike a forwarding header it cannot be forged.
	Client netip.Addr
	Region mesh.Region   // region of the node
	RTT    time.Duration // minimum over some seconds, so that queues do not count
	Loss   float64       // share of packets lost, 0 to 1
}

// Learn counts a call, and reports whether it did. It does not for a client without a place, or at a region that is none of its candidates.
func (c *Chooser) Learn(now time.Time, s Sample, edges []geo.Edge) bool {
	p := c.place(Request{Client: Host(s.Client)}, edges)
	if p.network == 0 || s.RTT <= 0 || s.RTT > maxRTT || !(s.Loss >= 0 && s.Loss <= 1) || !p.findCandidates(edges) || p.candidate(s.Region) == nil {
		return false
	}
	first := func(k key) bool { return c.table.add(path{k, regionHash(s.Region)}, s, unix(now)) }
	if block := p.network.block(); first(p.network) && p.provider != 0 && (block == 0 || first(block)) {
		first(p.provider)
	}
	return true
}
