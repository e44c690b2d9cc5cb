package publicaddr

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	refusalLifetime = time.Minute     // A witness is named for so long after its last report that was refused.
	unconfirmedFor  = 2 * time.Minute // An address that no witness has named for so long is a problem.
	maxNamed        = 3               // refusals in a problem
)

// refusal is the last report of a witness that was not believed.
type refusal struct {
	addr netip.Addr
	text string
	at   time.Time
}

// refuse counts a report that is not believed. It is logged unless its witness is under suspicion already.
func (f *Finder) refuse(r Report, text string) {
	f.refused.Inc()
	if _, known := f.refusals[r.witness()]; !known {
		f.log.Warn("a report of the public address is refused", "problem", text)
	}
	f.refusals[r.witness()] = refusal{r.Addr, text, time.Now()}
}

// withdrawRefusals clears the witnesses of an address that has turned out to be true.
func (f *Finder) withdrawRefusals(addr netip.Addr) {
	maps.DeleteFunc(f.refusals, func(_ string, r refusal) bool { return r.addr == addr })
}

// describe returns the present problems, or "".
func (f *Finder) describe() string {
	maps.DeleteFunc(f.refusals, func(_ string, r refusal) bool { return time.Since(r.at) > refusalLifetime })
	var parts []string
	for _, witness := range slices.Sorted(maps.Keys(f.refusals)) {
		parts = append(parts, f.refusals[witness].text)
	}
	parts = parts[:min(len(parts), maxNamed)]

	main := &f.families[0]
	if !main.current.IP.IsValid() {
		main = &f.families[1]
	}
	var missing string
	switch {
	case !main.current.IP.IsValid():
		missing = "the public address of this machine is not known"
	case time.Since(f.lastConfirmed(main)) > unconfirmedFor:
		missing = fmt.Sprintf("the public address %s may be outdated", main.current.IP)
	default:
		return strings.Join(parts, "; ")
	}
	if parts = append(parts, f.silent...); len(parts) == 0 {
		parts = []string{"no other node sees this one at a public address"}
	}
	way := "Name STUN servers that answer in media.stun_servers, or set the address in mesh.advertise and media.addresses"
	if f.cfg.OnlySTUN {
		way = "Name it in media.addresses in place of media.stun_servers, or in rtc.node_ip in place of rtc.use_external_ip"
	}
	return missing + ": " + strings.Join(parts, "; ") + ". " + way
}
