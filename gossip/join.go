package gossip

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	lookupTimeout  = 3 * time.Second
	maxSeedAddrs   = 64 // addresses tried per DNS name
	aloneCheckTime = time.Second
	joinsAtOnce    = 8
)

// join finds the mesh: through any seed while this node is alone, with back-off. Later it contacts lost members and seeds from time
// to time, so that the parts of a healed partition find each other again.
func (g *Gossip) join(ctx context.Context, m *memberlist.Memberlist) {
	p := profiles[g.cfg.Profile]
	backoff := wait.Backoff{Min: p.retryMin, Max: p.retryMax, Jitter: true}
	timer := time.NewTimer(0)
	defer timer.Stop()
	var reconnected time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		pause := min(aloneCheckTime, p.reconnect)
		switch alone := g.count() == 1; {
		case alone && !g.attempt(ctx, m, g.candidates(ctx)) && g.count() == 1:
			pause = backoff.Next()
		case alone:
			backoff.Reset()
		case time.Since(reconnected) >= p.reconnect:
			g.attempt(ctx, m, g.candidates(ctx))
			reconnected = time.Now()
		}
		timer.Reset(pause)
	}
}

// attempt joins through the first address that answers. It tries several at a time, because one that does not answer takes seconds.
// It returns true if one answered, or if there are no addresses.
func (g *Gossip) attempt(ctx context.Context, m *memberlist.Memberlist, addrs []netip.AddrPort) bool {
	if len(addrs) == 0 {
		return true
	}
	var next atomic.Int64
	results := make(chan error, len(addrs))
	var wg sync.WaitGroup
	defer wg.Wait() // no goroutine outlives the attempt
	for range min(len(addrs), joinsAtOnce) {
		wg.Go(func() {
			for ctx.Err() == nil {
				i := next.Add(1) - 1
				if i >= int64(len(addrs)) {
					return
				}
				err := g.joinThrough(m, addrs[i])
				if err == nil {
					next.Store(int64(len(addrs))) // the others end after their current address
				}
				results <- err
			}
		})
	}
	wg.Wait()
	close(results)
	var last error
	for err := range results {
		if err == nil {
			g.noteJoin(nil)
			return true
		}
		if last == nil || err.Error() < last.Error() { // always report the same error
			last = err
		}
	}
	if last != nil {
		g.noteJoin(last)
	}
	return false
}

func (g *Gossip) clearExpectsSeed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expectsSeed = false
}

// joinThrough exchanges membership lists with the node at addr.
func (g *Gossip) joinThrough(m *memberlist.Memberlist, addr netip.AddrPort) error {
	if _, err := m.Join([]string{addr.String()}); err != nil {
		g.metrics.joins.WithLabelValues("error").Inc()
		return err
	}
	g.metrics.joins.WithLabelValues("ok").Inc()
	g.clearExpectsSeed()
	return nil
}

// noteJoin stores the error of an attempt to join for Status, and logs it when it changes.
func (g *Gossip) noteJoin(err error) {
	var text string
	if err != nil {
		text = err.Error()
	}
	old := g.lastErr.Swap(&text)
	if err != nil && (old == nil || *old != text) && g.count() == 1 {
		g.log.Warn("no node of the mesh answers, retrying", "err", err)
	}
}

// candidates returns addresses to join through, excluding this node and live members: one lost member, all seeds in random order,
// and stored members. While this node is alone it returns all stored members, otherwise one.
func (g *Gossip) candidates(ctx context.Context) []netip.AddrPort {
	known := map[netip.AddrPort]bool{g.self.Load().MeshAddr: true}
	for _, n := range g.Members() {
		known[n.MeshAddr] = true
	}
	var out []netip.AddrPort
	add := func(a netip.AddrPort) {
		if !known[a] {
			known[a] = true
			out = append(out, a)
		}
	}
	if a, ok := g.someLost(); ok {
		add(a)
	}
	lost, resolved := len(out), true
	for _, s := range g.cfg.Seeds {
		addrs, err := g.lookup(ctx, s)
		if err != nil {
			g.noteJoin(err)
			resolved = false
		}
		for _, a := range addrs {
			add(a)
		}
	}
	seeds := out[lost:]
	if resolved && len(seeds) == 0 { // all seeds are this node itself
		g.clearExpectsSeed()
	}
	rand.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
	absent := g.Absent()
	if g.count() > 1 && len(absent) > 1 {
		absent = []Peer{absent[rand.IntN(len(absent))]}
	}
	for _, p := range absent {
		add(p.Address)
	}
	return out
}

// Seeds returns the addresses of the seeds, as far as their names can be resolved now.
func (g *Gossip) Seeds(ctx context.Context) (addrs []netip.AddrPort) {
	for _, seed := range g.cfg.Seeds {
		found, _ := g.lookup(ctx, seed) // Joining reports the error.
		addrs = append(addrs, found...)
	}
	return addrs
}

// someLost returns a random lost member, and forgets members lost for too long.
func (g *Gossip) someLost() (netip.AddrPort, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var ids []mesh.NodeID
	for id, l := range g.lost {
		if time.Since(l.since) > lostFor {
			delete(g.lost, id)
			continue
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return netip.AddrPort{}, false
	}
	return g.lost[ids[rand.IntN(len(ids))]].addr, true
}

// lookup resolves a seed. A name that cannot be resolved is tried again the next time.
func (g *Gossip) lookup(ctx context.Context, seed string) ([]netip.AddrPort, error) {
	if a, err := netip.ParseAddrPort(seed); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(a.Addr().Unmap(), a.Port())}, nil
	}
	host, port, err := net.SplitHostPort(seed)
	if err != nil {
		return nil, err // cannot happen after Validate
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("gossip: seed %s: %w", seed, err)
	}
	out := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips[:min(len(ips), maxSeedAddrs)] {
		out = append(out, netip.AddrPortFrom(ip.Unmap(), uint16(n)))
	}
	return out, nil
}
