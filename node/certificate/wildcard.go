package certificate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	maxOfferBytes = 64 << 10
	firstPoll     = 2 * time.Second  // of the peers, by a node without a valid certificate
	renewalPoll   = 10 * time.Minute // while another node is to renew it
)

// peers are the other nodes that may have the same certificate.
type peers struct {
	self      mesh.NodeID
	ephemeral bool
	quorum    func() bool
	// ask returns the offers of the fixed or of the ephemeral nodes.
	ask func(ctx context.Context, ephemeral bool, q *inquiry) []offer
}

// inquiry asks for a certificate that is newer than the asking node's.
type inquiry struct {
	Subject string    `json:"subject"`
	Since   time.Time `json:"since"`
}

type offer struct {
	Node     mesh.NodeID `json:"node"`
	Pair     []byte      `json:"pair,omitempty"` // as in pairFile
	Ordering bool        `json:"ordering,omitempty"`
	Failures int64       `json:"failures,omitempty"` // of its orders, in a row
}

// Share makes all nodes with the same names and authority use one certificate, which one of them orders. Call it before the network runs.
func (mgr *Manager) Share(nodes *cluster.Cluster, ephemeral bool) {
	service := nodes.Service("certificate", cluster.Limits{RequestBytes: maxOfferBytes, AnswerBytes: maxOfferBytes, Parallel: 4})
	method := cluster.NewMethod(service, "offer", shareTimeout, func(_ context.Context, _ mesh.NodeID, q *inquiry) (*offer, error) {
		if q.Subject != mgr.cfg.ACME.subject() {
			return nil, cluster.ErrInvalid
		}
		return new(mgr.offer(q)), nil
	})
	mgr.peers = &peers{nodes.Self(), ephemeral, nodes.Quorum, func(ctx context.Context, ephemeral bool, q *inquiry) (offers []offer) {
		var asked []mesh.NodeID
		for _, m := range nodes.Members() {
			if m.Ephemeral == ephemeral && m.ID != nodes.Self() {
				asked = append(asked, m.ID)
			}
		}
		for _, r := range method.CallAll(ctx, asked, q) {
			if r.Err == nil {
				offers = append(offers, *r.Answer)
			}
		}
		return offers
	}}
}

func (a *ACME) subject() string {
	return a.directory() + " " + strings.Join(sortedUnique(a.Domains), " ")
}

// issued returns the start of the current certificate. It is zero unless that is the one which the configuration asks for.
func (mgr *Manager) issued() time.Time {
	if c := mgr.current.Load(); c != nil && !mgr.foreign.Load() && len(mgr.lacking(c)) == 0 {
		return c.Leaf.NotBefore
	}
	return time.Time{}
}

func (mgr *Manager) offer(q *inquiry) offer {
	o := offer{Node: mgr.peers.self, Ordering: mgr.ordering.Load(), Failures: mgr.failures.Load()}
	if mgr.issued().After(q.Since) {
		o.Pair, _ = encodePair(mgr.cfg.ACME.directory(), mgr.current.Load()) // It was parsed from such a text.
	}
	return o
}

// leftToPeers takes a newer certificate from the peers, or waits a while for the one whose turn it is. If it returns false, this node is to order.
func (o *orders) leftToPeers(ctx context.Context) (pause time.Duration, left bool) {
	mgr, p := o.mgr, o.mgr.peers
	if p == nil {
		return 0, false
	}
	q := &inquiry{o.acme.subject(), mgr.issued()}
	offers := p.ask(ctx, false, q)
	yields := p.ephemeral && len(offers) > 0
	if p.ephemeral && !yields { // No fixed node answers.
		offers = p.ask(ctx, true, q)
	}
	for _, other := range offers {
		if c, err := Parse(other.Pair, other.Pair); err == nil && len(mgr.lacking(c)) == 0 && c.Leaf.NotBefore.After(mgr.issued()) {
			o.install(c, "node/"+string(other.Node))
		}
	}
	if mgr.issued().After(q.Since) {
		return 0, true
	}
	yields = yields || slices.ContainsFunc(offers, func(other offer) bool {
		return other.Ordering || cmp.Or(cmp.Compare(other.Failures, mgr.failures.Load()), cmp.Compare(other.Node, p.self)) < 0
	})
	if q.Since.IsZero() || mgr.Problem() != "" {
		return firstPoll, yields || !p.quorum() // A node that has not met its mesh yet would order a duplicate.
	}
	return renewalPoll, yields
}
