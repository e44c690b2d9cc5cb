package admission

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

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/cluster"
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
	// Cluster carries the requests between members. If it is nil, the keeper runs one of its own on Net.
	Cluster *cluster.Cluster
	// Members returns the live members of the mesh, including this node. It must not block.
	Members func() []mesh.NodeInfo
	// Spend records a use of a token for the whole mesh. It returns ErrSpent, or the reason why the use cannot be recorded now.
	Spend func(ctx context.Context, use Use) error
	// Audit receives an entry for each admission, revocation and change of the node's identity. It must not block. Nil disables it.
	Audit func(audit.Entry)
}

const (
	newsEvery  = 3 // rounds of Run between requests for new revocations
	renewEvery = 6 // rounds between attempts to renew
)

// Keeper keeps a node's identity valid while the node runs, and answers nodes that request a certificate.
type Keeper struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics

	member     *cluster.Method[admissionpb.Request, admissionpb.Answer]
	runCluster func(context.Context)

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

// New creates the keeper of an identity that Obtain has verified, and registers its handlers with the network. It starts nothing.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Keeper, error) {
	if deps.Net == nil || deps.Members == nil || deps.Spend == nil {
		return nil, errors.New("admission: Deps has an empty field")
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, err
	}
	k := &Keeper{cfg: cfg, deps: deps, log: log, metrics: m, revocationsChanged: make(chan struct{}, 1), logged: map[string]*logonce.Latest{}}
	if k.issuer, err = cfg.readIssuer(); err != nil {
		return nil, err
	}
	if k.using, err = cfg.readIdentityFiles(); err != nil {
		return nil, fmt.Errorf("admission: %w", err)
	}
	id := deps.Net.Identity()
	if k.revoked, err = cfg.readRevoked(id); err != nil { // signed by an old CA, or damaged
		log.Warn("ignoring the stored list of revocations: other nodes will send it", "err", err)
	}
	if err := deps.Net.SetIdentity(id.WithRevocations(k.revoked.list)); err != nil {
		return nil, err
	}
	m.show(id)
	deps.Net.HandleJoin(k.answerJoining)
	k.deps.Cluster, k.runCluster = cluster.OrPrivate(deps.Cluster, serviceName, meshnet.Services{Network: deps.Net}, nil, log)
	limits := cluster.Limits{RequestBytes: maxRequestBytes, AnswerBytes: maxAnswerBytes, Parallel: maxMemberRequests}
	k.member = cluster.NewMethod(k.deps.Cluster.Service(serviceName, limits), "ask", memberTimeout, k.answerMember)
	return k, nil
}

// Run keeps the identity valid until ctx ends. It returns meshnet.ErrRevoked, wrapped, if this node was removed from the mesh.
func (k *Keeper) Run(ctx context.Context) error {
	var private, telling sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	private.Go(func() { k.runCluster(running) })
	defer private.Wait()
	defer stop()
	defer telling.Wait()
	tick := time.NewTicker(k.cfg.Interval)
	defer tick.Stop()
	var renewAfter time.Time
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return nil
		case <-k.revocationsChanged:
			telling.Go(func() { k.tellAll(ctx) })
		case <-tick.C:
			k.reload()
			if now := time.Now(); renewalDue(k.deps.Net.Identity(), now) && now.After(renewAfter) {
				renewAfter = now.Add(renewEvery * k.cfg.Interval)
				err := k.renew(ctx)
				k.setRenewalResult(err)
				k.complain("renewal", err)
			}
			if round%newsEvery == 0 {
				k.askForNews(ctx)
			}
		}
		if err := k.deps.Net.Identity().Revoked(); err != nil {
			return fmt.Errorf("this node was removed from the mesh: %w", err)
		}
	}
}

// complain logs an error unless it equals the last one of its kind.
func (k *Keeper) complain(what string, err error) {
	if k.logged[what] == nil {
		k.logged[what] = new(logonce.Latest)
	}
	if k.logged[what].IsNew(err) {
		k.log.Warn("the node's identity could not be maintained", "what", what, "err", err)
	}
}

// reload applies changed files: operators rotate the mesh CAs, or provide a certificate or a list of revocations.
func (k *Keeper) reload() {
	if k.unsaved.Load() {
		k.complain("certificate", k.save([]byte(k.currentFiles().cert)))
	}
	now, err := k.cfg.readIdentityFiles()
	if err == nil && now != k.currentFiles() && !k.unsaved.Load() {
		err = k.adopt(actorFiles, now)
	}
	k.complain("files", err)
	id := k.deps.Net.Identity()
	list, err := k.cfg.readRevoked(id)
	k.complain("revocations", err)
	if err == nil && list.number() > k.list().number() {
		k.complain("revocations", k.applyRevocations(requester{}, list))
	}
	issuer, err := k.cfg.readIssuer()
	k.complain("issuer", err)
	if err == nil {
		k.mu.Lock()
		before := k.issuer
		k.issuer = issuer
		k.mu.Unlock()
		k.auditIssuer(before, issuer)
	}
}

// adopt switches the network to other identity files, if they are valid. actor provided them.
func (k *Keeper) adopt(actor string, p identityFiles) error {
	id, err := meshnet.NewIdentity([]byte(p.ca), []byte(p.cert), []byte(p.key))
	if err != nil {
		return err
	}
	k.mu.Lock()
	before := k.using
	if _, err := parseRevoked(id, k.revoked.text); err != nil {
		k.revoked = revoked{} // its CA is no longer trusted
	}
	if err = k.deps.Net.SetIdentity(id.WithRevocations(k.revoked.list)); err == nil {
		k.using = p
	}
	k.mu.Unlock()
	if err != nil {
		return err
	}
	k.metrics.show(id)
	k.auditIdentity(actor, before, p, id)
	k.log.Info("identity changed", "node", id.NodeID(), "expires", id.NotAfter().Format(time.RFC3339))
	return nil
}

func (k *Keeper) currentFiles() identityFiles {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.using
}

func (k *Keeper) list() revoked {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.revoked
}

// applyRevocations applies a newer list of revocations: on this node, in the file, and on the other members. from sent it.
func (k *Keeper) applyRevocations(from requester, r revoked) error {
	k.mu.Lock()
	if r.number() <= k.revoked.number() {
		k.mu.Unlock()
		return nil
	}
	saved := disk.Replace(k.cfg.RevokedFile, []byte(r.text+"\n"), 0o644) // written first, because the next list may be written as soon as others see this one
	before := k.revoked.list
	k.revoked = r
	err := k.deps.Net.SetIdentity(k.deps.Net.Identity().WithRevocations(r.list)) // while locked, so that lists are applied in order
	k.mu.Unlock()
	k.auditRevoked(before, r.list, from)
	k.log.Warn("new list of revocations", "number", r.number())
	wait.Wake(k.revocationsChanged)
	return errors.Join(err, saved)
}

// tellAll sends the list of revocations to every member.
func (k *Keeper) tellAll(ctx context.Context) {
	for _, r := range k.member.CallAll(ctx, slices.Collect(maps.Keys(k.others())), listRequest(k.list().text)) {
		if r.Err == nil {
			r.Err = k.take(requester{member: r.Node}, r.Answer)
		}
		if r.Err != nil { // That member will ask by itself.
			k.log.Debug("could not send the list of revocations", "node", r.Node, "err", r.Err)
		}
	}
}

// others returns the addresses of the other members.
func (k *Keeper) others() map[mesh.NodeID]netip.AddrPort {
	others := map[mesh.NodeID]netip.AddrPort{}
	for _, m := range k.deps.Members() {
		others[m.ID] = m.MeshAddr
	}
	delete(others, k.cfg.Node)
	return others
}

// askForNews compares lists with one of this node's cluster.Partners. If no member lists this node any more, it asks the last one it knew, or else
// a seed, without a certificate. This is how a node learns that it was removed from the mesh.
func (k *Keeper) askForNews(ctx context.Context) {
	others := k.others()
	if partners := cluster.Partners(slices.Sorted(maps.Keys(others)), k.cfg.Node); len(partners) > 0 {
		id := partners[rand.IntN(len(partners))]
		k.lastMember = others[id]
		err := k.compare(ctx, id)
		if err == nil {
			return
		}
		k.log.Debug("could not ask for new revocations", "node", id, "err", err)
	}
	addr := k.lastMember
	if !addr.IsValid() {
		addr = k.anySeed(ctx)
	}
	if !addr.IsValid() {
		return
	}
	a, err := exchangeWith(ctx, addr, k.deps.Net.Identity().FirstCA(), listRequest(k.list().text))
	if err == nil {
		err = k.take(requester{from: addr}, a)
	}
	if err != nil {
		k.log.Debug("could not ask for new revocations", "addr", addr, "err", err)
	}
}

// anySeed returns an address of a random seed, or the zero value.
func (k *Keeper) anySeed(ctx context.Context) netip.AddrPort {
	if len(k.cfg.Seeds) == 0 {
		return netip.AddrPort{}
	}
	addrs, _ := lookup(ctx, k.cfg.Seeds[rand.IntN(len(k.cfg.Seeds))]) // gossip reports names that do not resolve
	if len(addrs) == 0 {
		return netip.AddrPort{}
	}
	return addrs[rand.IntN(len(addrs))]
}

// compare sends our list to a member and applies the member's list if that is newer.
func (k *Keeper) compare(ctx context.Context, peer mesh.NodeID) error {
	a, err := k.ask(ctx, peer, listRequest(k.list().text))
	if err != nil {
		return err
	}
	return k.take(requester{member: peer}, a)
}

// take applies the list in an answer, if there is one.
func (k *Keeper) take(from requester, a *admissionpb.Answer) error {
	r, err := parseRevoked(k.deps.Net.Identity(), a.GetRevocations().GetStatement())
	if err != nil {
		return err
	}
	return k.applyRevocations(from, r)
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
func (k *Keeper) renew(ctx context.Context) error {
	p := k.currentFiles()
	csr, err := meshnet.NewRequest([]byte(p.key))
	if err != nil {
		return err
	}
	chain, err := k.nextCertificate(ctx, csr)
	if err != nil {
		return err
	}
	id, err := meshnet.NewIdentity([]byte(p.ca), chain, []byte(p.key))
	if err != nil {
		return fmt.Errorf("renewed certificate: %w", err)
	}
	if !id.UnderFirstCA() && !k.deps.Net.Identity().UnderFirstCA() && !lateInLife(k.deps.Net.Identity(), time.Now()) {
		return errors.New("this node waits for an issuer under the first CA in mesh.ca: create one with 'meridian ca issuer'")
	}
	saved := k.save(chain) // if the file cannot be written, the node still uses the new certificate
	return errors.Join(saved, k.adopt("node:"+string(k.cfg.Node), identityFiles{ca: p.ca, cert: string(chain), key: p.key}))
}

func (k *Keeper) save(chain []byte) error {
	err := disk.Replace(k.cfg.CertFile, chain, 0o644)
	k.unsaved.Store(err != nil)
	if err != nil {
		return fmt.Errorf("mesh.cert: renewed certificate: %w", err)
	}
	return nil
}

func (k *Keeper) nextCertificate(ctx context.Context, csr []byte) ([]byte, error) {
	if issuer := k.ownIssuer(); issuer != nil {
		return issuer.Sign(k.cfg.Node, "", csr, k.cfg.Lifetime)
	}
	a, err := k.askIssuer(ctx, &admissionpb.Request{Body: &admissionpb.Request_Renew{Renew: &admissionpb.RenewRequest{Csr: csr}}})
	if err != nil {
		return nil, fmt.Errorf("no node with an issuer can be reached: give one the file of 'meridian ca issuer' as mesh.issuer (%w)", err)
	}
	return a.GetChain(), refusal(a)
}

func (k *Keeper) ownIssuer() *meshnet.Issuer {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.issuer
}
