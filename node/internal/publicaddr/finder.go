package publicaddr

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/metric"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	interval    = 5 * time.Second        // between rounds
	repeatAfter = 500 * time.Millisecond // before the round in which a claim has to be repeated
	askTimeout  = 3 * time.Second
	// stragglerTimeout is how long the other witnesses have once a STUN server has answered.
	stragglerTimeout = 1500 * time.Millisecond
	firstRounds      = 3
	// ipv6Lifetime is how long an IPv6 address is kept while witnesses confirm only the IPv4 address.
	ipv6Lifetime = 10 * time.Minute
)

// Config configures a Finder.
type Config struct {
	// Servers are the STUN servers, as host:port.
	Servers []string
	// OnlySTUN takes only an address that a STUN server names, and that of IPv6 only if there is none of IPv4. Nodes can still confirm or
	// contradict it.
	OnlySTUN bool
	// File keeps the addresses for the next start. Empty: they are not kept.
	File string
}

// Deps has what a Finder needs of its node. A function that is nil finds nothing, but Dial then is that of a net.Dialer.
type Deps struct {
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Nodes asks a few other nodes. only says that the mesh has no more than one that could answer.
	Nodes func(ctx context.Context) (reports []Report, only bool)
	// Test has packets sent to an address, and reports whether one has arrived at this node.
	Test func(ctx context.Context, addr netip.Addr, by Senders) bool
	// Changed is called after Finder.IPs has changed, by the goroutine of First or Run.
	Changed func()
}

// Senders says which nodes send the packets of a test, besides this one.
type Senders struct {
	Others bool
	Except []mesh.NodeID
}

// Address is a public address of the node.
type Address struct {
	IP     netip.Addr
	Source string // names the witnesses, and why they are believed
	Since  time.Time
}

// Finder finds the public addresses of a node. It is safe for concurrent use, but First must have returned before Run is called.
type Finder struct {
	cfg      Config
	deps     Deps
	log      *slog.Logger
	changes  prometheus.Counter
	refused  prometheus.Counter
	wake     chan struct{}
	snapshot atomic.Pointer[snapshot]

	// These fields belong to First and Run.
	started  time.Time
	families [2]family          // IPv4, IPv6
	refusals map[string]refusal // by witness
	silent   []string           // The STUN servers that gave no answer in the last round, with the reasons.
	heard    bool               // Another node has answered in the last round. It may have named further witnesses.
}

// snapshot is the result of the last round.
type snapshot struct {
	addresses []Address
	ips       []netip.Addr
	problem   string
}

// New returns a Finder that knows the addresses of Config.File.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Finder, error) {
	if deps.Dial == nil {
		deps.Dial = new(net.Dialer).DialContext
	}
	if deps.Nodes == nil {
		deps.Nodes = func(context.Context) ([]Report, bool) { return nil, false }
	}
	if deps.Test == nil {
		deps.Test = func(context.Context, netip.Addr, Senders) bool { return false }
	}
	if deps.Changed == nil {
		deps.Changed = func() {}
	}
	f := &Finder{
		cfg: cfg, deps: deps, log: log, wake: make(chan struct{}, 1), started: time.Now(), refusals: map[string]refusal{},
		changes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "meridian_node_public_address_changes_total", Help: "Changes of the node's public IP address.",
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "meridian_node_public_address_refusals_total", Help: "Rejected reports of the public IP address from STUN servers and other nodes.",
		}),
	}
	for i := range f.families {
		f.families[i].failed = map[netip.Addr]failedTest{}
	}
	for _, ip := range f.load() {
		f.familyOf(ip).current = Address{IP: ip, Source: "stored at the last run, and not confirmed since", Since: f.started}
	}
	f.publish("")
	return f, metric.Register(reg, f.changes, f.refused)
}

// First looks for the addresses for a few seconds. It returns an error, with the way out, if none is known then.
func (f *Finder) First(ctx context.Context) error {
	for i := 1; ; i++ {
		waits := f.round(ctx)
		found := len(f.IPs()) > 0
		if again := waits || !found && (f.cfg.OnlySTUN || f.heard); again && i < firstRounds && wait.For(ctx, repeatAfter) {
			continue
		}
		if !found {
			return errors.New(f.describe())
		}
		return nil
	}
}

// Run follows the addresses until ctx ends, and returns nil.
func (f *Finder) Run(ctx context.Context) error {
	for hurry := false; wait.For(ctx, repeatAfter); {
		if !hurry {
			pause := time.NewTimer(interval - repeatAfter)
			select {
			case <-ctx.Done():
			case <-pause.C:
			case <-f.wake:
			}
			pause.Stop()
		}
		hurry = f.round(ctx) && !hurry // A witness that keeps changing its mind does not set the pace.
	}
	return nil
}

// Wake starts the next round soon, for example because there is a new witness.
func (f *Finder) Wake() { wait.Wake(f.wake) }

// Addresses returns the addresses that are known, IPv4 first. The caller must not modify the slice.
func (f *Finder) Addresses() []Address { return f.snapshot.Load().addresses }

// IPs is Addresses without their sources.
func (f *Finder) IPs() []netip.Addr { return f.snapshot.Load().ips }

// Problem returns what an operator should know, with the way out, or "".
func (f *Finder) Problem() string { return f.snapshot.Load().problem }

// round asks the witnesses once. It reports whether a claim lacks only its repetition.
func (f *Finder) round(ctx context.Context) (waits bool) {
	if ctx.Err() != nil {
		return false
	}
	reports, onlyNode := f.ask(ctx)
	if ctx.Err() != nil {
		return false
	}
	f.heard = slices.ContainsFunc(reports, func(r Report) bool { return r.Node != "" })
	reports = f.sift(reports)
	before := f.IPs()
	for i := range f.families {
		fam := &f.families[i]
		claims := tally(slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return f.familyOf(r.Addr) != fam }))
		v := f.judge(ctx, fam, claims, onlyNode)
		f.apply(fam, claims, v)
		waits = waits || v.waits
	}
	if v4, v6 := &f.families[0], &f.families[1]; v6.current.IP.IsValid() && v4.confirmed.Sub(f.lastConfirmed(v6)) > ipv6Lifetime {
		f.log.Info("the public address is no longer seen", "addr", v6.current.IP)
		v6.current = Address{}
	}
	f.publish(f.describe())
	if !slices.Equal(before, f.IPs()) {
		f.deps.Changed()
		f.save()
	}
	return waits
}

// ask returns the reports of all witnesses.
func (f *Finder) ask(ctx context.Context) (reports []Report, onlyNode bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var fromNodes []Report
	wg.Go(func() { fromNodes, onlyNode = f.deps.Nodes(ctx) })
	var stragglers *time.Timer
	answered := sync.OnceFunc(func() { stragglers = time.AfterFunc(stragglerTimeout, cancel) })
	fromServers := make([][2]Report, len(f.cfg.Servers))
	for i, server := range f.cfg.Servers {
		for j, network := range families(server) {
			wg.Go(func() {
				r := f.askSTUN(ctx, network, server)
				if fromServers[i][j] = r; r.err == nil && f.credible(r) {
					answered()
				}
			})
		}
	}
	wg.Wait()
	if stragglers != nil {
		stragglers.Stop()
	}
	for _, both := range fromServers {
		told := slices.DeleteFunc(slices.Clone(both[:]), func(r Report) bool { return !r.Addr.IsValid() })
		if len(told) == 0 {
			told = both[:1] // Most servers lack one family, so only the first error is of interest.
		}
		reports = append(reports, told...)
	}
	return append(reports, fromNodes...), onlyNode
}

// sift returns the reports that can be true, and notes what is wrong with the others. A node that sees a private address is in the same network, which
// is no fault.
func (f *Finder) sift(reports []Report) (credible []Report) {
	f.silent = nil
	for _, r := range reports {
		switch {
		case errors.Is(r.err, errGarbled):
			f.refuse(r, fmt.Sprintf("%s is not believed, because %v: %s", r.witness(), r.err, remedy(r)))
		case r.err != nil:
			f.silent = append(f.silent, fmt.Sprintf("%s: %v", r.witness(), r.err))
		case f.credible(r):
			credible = append(credible, r)
		case r.Node == "":
			f.refuse(r, fmt.Sprintf("%s reports %s, which cannot be the public address: %s, and name one outside your network", r.witness(), r.Addr, remedy(r)))
		}
	}
	return credible
}

// apply carries out a verdict.
func (f *Finder) apply(fam *family, claims []claim, v verdict) {
	now, old := time.Now(), fam.current.IP
	if w := v.winner; w.votes() > 0 {
		fam.current, fam.confirmed = Address{IP: w.addr, Source: "reported by " + w.witnesses() + "; " + v.proof, Since: now}, now
		delete(fam.failed, w.addr)
		f.withdrawRefusals(w.addr)
		if old.IsValid() {
			f.changes.Inc()
			f.log.Warn("the public address has changed", "addr", w.addr, "former", old, "source", fam.current.Source)
		} else {
			f.log.Info("found the public address", "addr", w.addr, "source", fam.current.Source)
		}
	}
	held := claimOf(claims, fam.current.IP)
	if held.votes() > 0 {
		if fam.confirmed.IsZero() {
			fam.current.Source = "reported by " + held.witnesses() + "; the same as at the last run"
			f.log.Info("found the public address", "addr", held.addr, "source", fam.current.Source)
		}
		fam.confirmed = now
	}
	for i, c := range claims {
		// In the round of a change, some witnesses may have answered before it.
		if c.addr == held.addr || c.addr == old || i == 0 && v.waits && !fam.waited || f.cfg.OnlySTUN && !c.bySTUN() {
			continue
		}
		for _, r := range c.reports {
			f.refuse(r, explain(r, held))
		}
	}
	fam.previous, fam.waited = claims, v.waits
}

func (f *Finder) publish(problem string) {
	s := &snapshot{problem: problem}
	for _, fam := range f.families {
		if fam.current.IP.IsValid() && (!f.cfg.OnlySTUN || len(s.ips) == 0) {
			s.addresses, s.ips = append(s.addresses, fam.current), append(s.ips, fam.current.IP)
		}
	}
	f.snapshot.Store(s)
}

func (f *Finder) familyOf(ip netip.Addr) *family {
	if ip.Is4() {
		return &f.families[0]
	}
	return &f.families[1]
}

// lastConfirmed returns when a witness last named the address of a family, or else the start.
func (f *Finder) lastConfirmed(fam *family) time.Time {
	if fam.confirmed.IsZero() {
		return f.started
	}
	return fam.confirmed
}
