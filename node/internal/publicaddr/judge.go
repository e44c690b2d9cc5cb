package publicaddr

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file decides which address is the node's. Another address takes the place of the present one if it has at least as many witnesses, and
//
//   - a test packet arrives there that none of its witnesses has sent, or
//   - it has two witnesses, and more than any other address, in two rounds in a row.
//
// The node stays if the present address still passes its test, unless no witness names it and the new one passes too.
//
// There are two exceptions, in which a single witness is believed because there is no second. The only other node of a mesh may send the test packet
// for its own claim. And with Config.OnlySTUN the first address needs only a STUN server that repeats it and is not contradicted.

const (
	maxTests     = 3 // for each family and round
	maxTestPause = time.Minute
	maxFailed    = 64 // addresses whose failed test is remembered
)

// family is what a Finder knows of IPv4 or of IPv6.
type family struct {
	current   Address
	confirmed time.Time // when a witness last named the current address, or zero if none has since the start
	previous  []claim   // claims of the round before
	waited    bool      // In the round before, a claim lacked only its repetition.
	failed    map[netip.Addr]failedTest
}

type failedTest struct {
	next  time.Time
	pause time.Duration
}

// verdict is the outcome of a round for one family.
type verdict struct {
	winner claim  // without votes if the address stays
	proof  string // why the winner is believed
	waits  bool   // A claim lacks only its repetition.
}

// judge decides on the claims of a round. onlyNode says that the mesh has only one other node that can be a witness.
func (f *Finder) judge(ctx context.Context, fam *family, claims []claim, onlyNode bool) (v verdict) {
	held := claimOf(claims, fam.current.IP)
	rivals := slices.DeleteFunc(slices.Clone(claims), func(c claim) bool {
		return c.addr == held.addr || c.votes() < held.votes() || f.cfg.OnlySTUN && !c.bySTUN()
	})
	if len(rivals) == 0 {
		return v
	}
	first := rivals[0]
	if f.cfg.OnlySTUN && !held.addr.IsValid() && len(claims) == 1 {
		if len(fam.previous) != 1 || fam.previous[0].addr != first.addr {
			return verdict{waits: true}
		}
		return verdict{winner: first, proof: "not tested"}
	}
	if agreed(claims, first.addr) && agreed(fam.previous, first.addr) {
		if f.stillWorks(ctx, held) {
			return v
		}
		return verdict{winner: first, proof: "most witnesses agree"}
	}

	due := slices.DeleteFunc(rivals, func(c claim) bool { return time.Now().Before(fam.failed[c.addr].next) })
	due = due[:min(len(due), maxTests)]
	passed := make([]bool, len(due))
	var wg sync.WaitGroup
	for i, c := range due {
		wg.Go(func() { passed[i] = f.deps.Test(ctx, c.addr, Senders{Others: true, Except: c.nodes()}) })
	}
	wg.Wait()
	best := slices.Index(passed, true)
	// A STUN server that confirms the present address may lose one answer, but not two.
	if best < 0 && onlyNode && held.votes() == 0 && !claimOf(fam.previous, held.addr).bySTUN() {
		if i := slices.IndexFunc(due, func(c claim) bool { return len(c.nodes()) > 0 }); i >= 0 && f.deps.Test(ctx, due[i].addr, Senders{Others: true}) {
			best = i
		}
	}
	if best >= 0 && (held.votes() == 0 || !f.stillWorks(ctx, held)) {
		return verdict{winner: due[best], proof: "a test packet has arrived there"}
	}
	for _, c := range due {
		fam.postponeTest(c.addr)
	}
	return verdict{waits: agreed(claims, first.addr)}
}

// stillWorks tests the present address. If no witness names it, only the node itself does, so that no other can hold it at an address that is gone.
func (f *Finder) stillWorks(ctx context.Context, held claim) bool {
	return held.addr.IsValid() && f.deps.Test(ctx, held.addr, Senders{Others: held.votes() > 0, Except: held.nodes()})
}

// postponeTest doubles the time until an address is tested again.
func (fam *family) postponeTest(addr netip.Addr) {
	if _, known := fam.failed[addr]; !known && len(fam.failed) >= maxFailed {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(fam.failed)), func(a, b netip.Addr) int { return fam.failed[a].next.Compare(fam.failed[b].next) })
		delete(fam.failed, oldest)
	}
	pause := min(max(2*fam.failed[addr].pause, interval), maxTestPause)
	fam.failed[addr] = failedTest{time.Now().Add(pause), pause}
}

// credible reports whether a report can be true. Only a STUN server in a private network may name a private address, and only with Config.OnlySTUN:
// that is a NAT inside a company.
func (f *Finder) credible(r Report) bool {
	if r.Node != "" {
		return mesh.IsPublic(r.Addr)
	}
	server := r.from.Addr().Unmap()
	inside := f.cfg.OnlySTUN && server.IsGlobalUnicast() && !mesh.IsPublic(server) && r.Addr.IsGlobalUnicast()
	return r.Addr.Is4() == server.Is4() && (mesh.IsPublic(r.Addr) || inside)
}

// explain says why a report is not believed, and what the operator can do. held is the claim of the node's present address.
func explain(r Report, held claim) string {
	if held.votes() == 0 {
		return fmt.Sprintf("%s reports the address %s, which is not used: no test packet sent there has arrived, and too few witnesses agree. "+
			"If it is right, forward media.udp_port to this machine, or name another server in media.stun_servers. If not, %s", r.witness(), r.Addr, remedy(r))
	}
	return fmt.Sprintf("%s reports the address %s, which is not used: %s is reported by %s. If this lasts, %s", r.witness(), r.Addr, held.addr, held.witnesses(), remedy(r))
}

func remedy(r Report) string {
	if r.Node != "" {
		return "check that node and the path to it"
	}
	return "remove that server from media.stun_servers"
}
