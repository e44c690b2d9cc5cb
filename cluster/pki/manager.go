package pki

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// ErrSpent is returned by Deps.Spend if the token has no uses left.
var ErrSpent = errors.New("admission: join token is spent")

// Use is one use of a token, to be recorded.
type Use struct {
	Token   Token
	Spender string // repeated uses by the same spender count once
}

// Deps holds what a node provides to this package.
type Deps struct {
	// Net is the node's network, which does not run yet when New is called.
	Net *meshnet.Network
	// Cluster carries the requests between members.
	Cluster *cluster.Cluster
	// Members returns the live members of the mesh, including this node. It must not block.
	Members func() []mesh.NodeInfo
	// Remembers reports whether a node that is not live has been a member. May be nil.
	Remembers func(mesh.NodeID) bool
	// Spend records a use of a token for the whole mesh. It returns ErrSpent, or the reason why the use cannot be recorded now.
	Spend func(ctx context.Context, use Use) error
	// Shared returns the encrypted shared configuration and its key, for invited machines. May be nil.
	Shared func() (key string, sealed []byte)
	// Audit receives an entry for each admission, revocation and change of the node's identity. It must not block. Nil disables it.
	Audit func(audit.Entry)
}

const (
	newsEvery  = 3 // rounds of Run between requests for new revocations
	renewEvery = 6 // rounds between attempts to renew
)

// CertManager keeps a node's identity valid while the node runs, and answers nodes that request a certificate.
type CertManager struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics

	member *cluster.Method[admissionpb.Request, admissionpb.Answer]

	mu      sync.Mutex
	using   identityFiles   // guarded by mu
	issuer  *meshnet.Issuer // guarded by mu; nil if there is none
	revoked revoked         // guarded by mu

	unsaved      atomic.Bool            // the certificate in use is newer than its file, which could not be written
	renewalError atomic.Pointer[string] // error of the last attempt to renew the certificate; nil if it succeeded

	revocationsChanged chan struct{}              // capacity 1: signalled when the list of revocations has changed
	lastMember         netip.AddrPort             // used by Run only: address of the last member asked
	logged             map[string]*logonce.Latest // used by Run only: logged problems by kind, so that each is logged once
}

// New creates the manager of an identity that Obtain has verified, and registers its handlers with the network. It starts nothing.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*CertManager, error) {
	if deps.Net == nil || deps.Members == nil || deps.Spend == nil {
		return nil, errors.New("admission: Deps has an empty field")
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, err
	}
	cm := &CertManager{cfg: cfg, deps: deps, log: log, metrics: m, revocationsChanged: make(chan struct{}, 1), logged: map[string]*logonce.Latest{}}
	if cm.issuer, err = cfg.readIssuer(); err != nil {
		return nil, err
	}
	if cm.using, err = cfg.readIdentityFiles(); err != nil {
		return nil, fmt.Errorf("admission: %w", err)
	}
	id := deps.Net.Identity()
	if cm.revoked, err = cfg.readRevoked(id); err != nil { // signed by an old CA, or damaged
		log.Warn("ignoring the stored list of revocations: other nodes will send it", "err", err)
	}
	if cm.revoked.list != nil { // The list may have been copied here while the node was stopped.
		cm.complain("revocations", disk.Replace(cfg.keptFile(), []byte(cm.revoked.lines()), 0o644))
	}
	if err := deps.Net.SetIdentity(id.WithRevocations(cm.revoked.list)); err != nil {
		return nil, err
	}
	m.show(id)
	deps.Net.HandleJoin(cm.answerJoining)
	limits := cluster.Limits{RequestBytes: maxRequestBytes, AnswerBytes: maxAnswerBytes, Parallel: maxMemberRequests}
	cm.member = cluster.NewMethod(cm.deps.Cluster.Service(serviceName, limits), "ask", memberTimeout, cm.answerMember)
	return cm, nil
}

// Run keeps the identity valid until ctx ends. It returns meshnet.ErrRevoked, wrapped, if this node was removed from the mesh.
func (cm *CertManager) Run(ctx context.Context) error {
	var telling sync.WaitGroup
	defer telling.Wait()
	tick := time.NewTicker(cm.cfg.Interval)
	defer tick.Stop()
	var renewAfter time.Time
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return nil
		case <-cm.revocationsChanged:
			telling.Go(func() { cm.tellAll(ctx) })
		case <-tick.C:
			cm.reload()
			if now := time.Now(); renewalDue(cm.deps.Net.Identity(), now) && now.After(renewAfter) {
				renewAfter = now.Add(renewEvery * cm.cfg.Interval)
				err := cm.renew(ctx)
				cm.setRenewalResult(err)
				cm.complain("renewal", err)
			}
			if round%newsEvery == 0 {
				cm.askForNews(ctx)
			}
		}
		if err := cm.deps.Net.Identity().Revoked(); err != nil {
			return fmt.Errorf("this node was removed from the mesh: %w", err)
		}
	}
}

// complain logs an error unless it equals the last one of its kind.
func (cm *CertManager) complain(what string, err error) {
	if cm.logged[what] == nil {
		cm.logged[what] = new(logonce.Latest)
	}
	if cm.logged[what].IsNew(err) {
		cm.log.Warn("the node's identity could not be maintained", "what", what, "err", err)
	}
}

// reload applies changed files: operators rotate the mesh CAs, or provide a certificate or a list of revocations.
func (cm *CertManager) reload() {
	if cm.unsaved.Load() {
		cm.complain("certificate", cm.save([]byte(cm.currentFiles().cert)))
	}
	now, err := cm.cfg.readIdentityFiles()
	if err == nil && now != cm.currentFiles() && !cm.unsaved.Load() {
		err = cm.adopt(actorFiles, now)
	}
	cm.complain("files", err)
	id := cm.deps.Net.Identity()
	list, err := cm.cfg.readRevoked(id)
	cm.complain("revocations", errors.Join(err, cm.applyRevocations(requester{}, list)))
	issuer, err := cm.cfg.readIssuer()
	cm.complain("issuer", err)
	if err == nil {
		cm.mu.Lock()
		before := cm.issuer
		cm.issuer = issuer
		cm.mu.Unlock()
		cm.auditIssuer(before, issuer)
	}
}

// adopt switches the network to other identity files, if they are valid. actor provided them.
func (cm *CertManager) adopt(actor string, p identityFiles) error {
	id, err := meshnet.NewIdentity([]byte(p.ca), []byte(p.cert), []byte(p.key))
	if err != nil {
		return err
	}
	cm.mu.Lock()
	before := cm.using
	cm.revoked, _ = parseRevoked(id, cm.revoked.lines()) // without those of a CA that is no longer trusted
	if err = cm.deps.Net.SetIdentity(id.WithRevocations(cm.revoked.list)); err == nil {
		cm.using = p
	}
	cm.mu.Unlock()
	if err != nil {
		return err
	}
	cm.metrics.show(id)
	cm.auditIdentity(actor, before, p, id)
	cm.log.Info("identity changed", "node", id.NodeID(), "expires", id.NotAfter().Format(time.RFC3339))
	return nil
}

func (cm *CertManager) currentFiles() identityFiles {
	cm.mu.Lock()
	defer cm.mu.Unlock()
	return cm.using
}

func (cm *CertManager) list() revoked {
	cm.mu.Lock()
	defer cm.mu.Unlock()
	return cm.revoked
}

// applyRevocations adds lists of revocations: on this node, in the files, and on the other members. from sent them.
func (cm *CertManager) applyRevocations(from requester, r revoked) error {
	cm.mu.Lock()
	if r = cm.revoked.with(r); r.lines() == cm.revoked.lines() {
		cm.mu.Unlock()
		return nil
	}
	saved := cm.cfg.saveRevoked(r) // written first, because the next list may be written as soon as others see this one
	before := cm.revoked.list
	cm.revoked = r
	err := cm.deps.Net.SetIdentity(cm.deps.Net.Identity().WithRevocations(r.list)) // while locked, so that lists are applied in order
	cm.mu.Unlock()
	cm.auditRevoked(before, r.list, from)
	cm.log.Warn("new list of revocations", "number", r.number())
	wait.Wake(cm.revocationsChanged)
	return errors.Join(err, saved)
}

// tellAll sends the lists of revocations to every member.
func (cm *CertManager) tellAll(ctx context.Context) {
	for _, l := range cm.list().signed {
		cm.tellList(ctx, l.text)
	}
}

func (cm *CertManager) tellList(ctx context.Context, text string) {
	for _, r := range cm.member.CallAll(ctx, slices.Collect(maps.Keys(cm.others())), listRequest(text)) {
		if r.Err == nil {
			r.Err = cm.take(requester{member: r.Node}, r.Answer)
		}
		if r.Err != nil { // That member will ask by itself.
			cm.log.Debug("could not send the list of revocations", "node", r.Node, "err", r.Err)
		}
	}
}

// others returns the addresses of the other members.
func (cm *CertManager) others() map[mesh.NodeID]netip.AddrPort {
	others := map[mesh.NodeID]netip.AddrPort{}
	for _, m := range cm.deps.Members() {
		others[m.ID] = m.MeshAddr
	}
	delete(others, cm.cfg.Node)
	return others
}

// askForNews compares lists with one of this node's cluster.Partners. If no member lists this node any more, it asks the last one it knew, or else
// a seed, without a certificate. This is how a node learns that it was removed from the mesh.
func (cm *CertManager) askForNews(ctx context.Context) {
	others := cm.others()
	if partners := cluster.Partners(slices.Sorted(maps.Keys(others)), cm.cfg.Node); len(partners) > 0 {
		id := partners[rand.IntN(len(partners))]
		cm.lastMember = others[id]
		err := cm.compare(ctx, id)
		if err == nil {
			return
		}
		cm.log.Debug("could not ask for new revocations", "node", id, "err", err)
	}
	addr := cm.lastMember
	if !addr.IsValid() {
		addr = cm.anySeed(ctx)
	}
	if !addr.IsValid() {
		return
	}
	a, err := exchangeWith(ctx, addr, cm.deps.Net.Identity().FirstCA(), listRequest(cm.list().latest()))
	if err == nil {
		err = cm.take(requester{from: addr}, a)
	}
	if err != nil {
		cm.log.Debug("could not ask for new revocations", "addr", addr, "err", err)
	}
}

// anySeed returns an address of a random seed, or the zero value.
func (cm *CertManager) anySeed(ctx context.Context) netip.AddrPort {
	if len(cm.cfg.Seeds) == 0 {
		return netip.AddrPort{}
	}
	addrs, _ := lookup(ctx, cm.cfg.Seeds[rand.IntN(len(cm.cfg.Seeds))]) // gossip reports names that do not resolve
	if len(addrs) == 0 {
		return netip.AddrPort{}
	}
	return addrs[rand.IntN(len(addrs))]
}

// compare sends our latest list to a member, and applies those in its answer.
func (cm *CertManager) compare(ctx context.Context, peer mesh.NodeID) error {
	a, err := cm.ask(ctx, peer, listRequest(cm.list().latest()))
	if err != nil {
		return err
	}
	return cm.take(requester{member: peer}, a)
}

// take applies the list in an answer, if there is one.
func (cm *CertManager) take(from requester, a *admissionpb.Answer) error {
	r, err := parseRevoked(cm.deps.Net.Identity(), a.GetRevocations().GetStatement())
	if err != nil {
		return err
	}
	return cm.applyRevocations(from, r)
}

// renewalDue reports whether two thirds of a certificate's lifetime have passed, or whether it was issued by a CA other than the
// first in mesh.ca. New certificates must come from the first one.
func renewalDue(id *meshnet.Identity, now time.Time) bool {
	return !id.UnderFirstCA() || lateInLife(id, now)
}

func lateInLife(id *meshnet.Identity, now time.Time) bool {
	return now.After(id.NotBefore().Add(id.NotAfter().Sub(id.NotBefore()) * 2 / 3))
}

// renew gets the next certificate for the same key, from this node's own issuer or from a member that has one.
func (cm *CertManager) renew(ctx context.Context) error {
	p := cm.currentFiles()
	csr, err := meshnet.NewRequest([]byte(p.key))
	if err != nil {
		return err
	}
	chain, err := cm.nextCertificate(ctx, csr)
	if err != nil {
		return err
	}
	id, err := meshnet.NewIdentity([]byte(p.ca), chain, []byte(p.key))
	if err != nil {
		return fmt.Errorf("renewed certificate: %w", err)
	}
	if !id.UnderFirstCA() && !cm.deps.Net.Identity().UnderFirstCA() && !lateInLife(cm.deps.Net.Identity(), time.Now()) {
		return errors.New("this node waits for an issuer under the first CA in mesh.ca: create one with 'meridian ca issuer'")
	}
	saved := cm.save(chain) // if the file cannot be written, the node still uses the new certificate
	return errors.Join(saved, cm.adopt("node:"+string(cm.cfg.Node), identityFiles{ca: p.ca, cert: string(chain), key: p.key}))
}

func (cm *CertManager) save(chain []byte) error {
	err := disk.Replace(cm.cfg.CertFile, chain, 0o644)
	cm.unsaved.Store(err != nil)
	if err != nil {
		return fmt.Errorf("mesh.cert: renewed certificate: %w", err)
	}
	return nil
}

func (cm *CertManager) nextCertificate(ctx context.Context, csr []byte) ([]byte, error) {
	if issuer := cm.ownIssuer(); issuer != nil {
		return issuer.Sign(cm.cfg.Node, "", csr, cm.cfg.Lifetime)
	}
	a, err := cm.askIssuer(ctx, &admissionpb.Request{Body: &admissionpb.Request_Renew{Renew: &admissionpb.RenewRequest{Csr: csr}}})
	if err != nil {
		return nil, fmt.Errorf("no node with an issuer can be reached: give one the file of 'meridian ca issuer' as mesh.issuer (%w)", err)
	}
	return a.GetChain(), refusal(a)
}

func (cm *CertManager) ownIssuer() *meshnet.Issuer {
	cm.mu.Lock()
	defer cm.mu.Unlock()
	return cm.issuer
}
