package certificate

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/challengepb"
)

const (
	shareService    = "challenge"
	shareVersion    = 1
	maxMessageBytes = 1024
	maxShared       = 64 // challenges of one node at a time
	shareTimeout    = 5 * time.Second
)

// Challenges answers the challenges of certificate authorities: those for this node and those for other nodes.
type Challenges struct {
	log    *slog.Logger
	share  *cluster.Method[challengepb.Challenge, challengepb.Receipt] // nil for a node without others
	others func() []mesh.NodeID
	table  challengeTable

	mu           sync.Mutex
	distributing map[string]*sync.WaitGroup // guarded by mu; by token
}

// SharedChallenges returns an empty Challenges that the nodes of a cluster share. Call it before the network runs. nodes is nil for a node without
// others.
func SharedChallenges(nodes *cluster.Cluster, log *slog.Logger) *Challenges {
	c := &Challenges{log: log, distributing: map[string]*sync.WaitGroup{}}
	if nodes != nil {
		limits := cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: maxShared}
		c.share, c.others = cluster.NewMethod(nodes.Service(shareService, limits), "share", shareTimeout, c.receive), nodes.Others
	}
	return c
}

// receive accepts a challenge of another node.
func (c *Challenges) receive(_ context.Context, peer mesh.NodeID, m *challengepb.Challenge) (*challengepb.Receipt, error) {
	if err := c.accept(m); err != nil {
		c.log.Debug("challenge refused", "node", peer, "err", err)
		return nil, fmt.Errorf("%w: %w", cluster.ErrInvalid, err)
	}
	return &challengepb.Receipt{Version: shareVersion}, nil
}

// accept validates a challenge of another node and stores it.
func (c *Challenges) accept(m *challengepb.Challenge) error {
	if m.Version == 0 {
		return fmt.Errorf("challenge without a version")
	}
	ch := challenge{domain: m.Domain, token: m.Token, keyAuth: m.KeyAuthorization}
	if err := ch.validate(); err != nil {
		return err
	}
	c.table.add(ch, time.Now())
	return nil
}

// Present implements acmez.Solver: it stores the challenge and starts sending it to the other nodes.
func (c *Challenges) Present(ctx context.Context, ac acme.Challenge) error {
	ch := challenge{domain: ac.Identifier.Value, token: ac.Token, keyAuth: ac.KeyAuthorization}
	if err := ch.validate(); err != nil {
		return err
	}
	c.table.add(ch, time.Now())
	told := c.distribute(ctx, ch)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.distributing[ch.token] = told
	return nil
}

// Wait implements acmez.Waiter: it returns when every other node has either confirmed the challenge or failed to in time. Failures are
// logged, because the authority may connect to such a node, but most orders succeed anyway.
func (c *Challenges) Wait(_ context.Context, ac acme.Challenge) error {
	c.mu.Lock()
	told := c.distributing[ac.Token]
	c.mu.Unlock()
	if told != nil {
		told.Wait()
	}
	return nil
}

// CleanUp implements acmez.Solver. On other nodes the challenge expires.
func (c *Challenges) CleanUp(_ context.Context, ac acme.Challenge) error {
	c.table.remove(ac.Token)
	c.mu.Lock()
	delete(c.distributing, ac.Token)
	c.mu.Unlock()
	return nil
}

// distribute sends a challenge to every other node. The returned group is done when each has sent a receipt or the time is over.
func (c *Challenges) distribute(ctx context.Context, ch challenge) *sync.WaitGroup {
	wg := new(sync.WaitGroup)
	if c.share == nil {
		return wg
	}
	m := &challengepb.Challenge{Version: shareVersion, Domain: ch.domain, Token: ch.token, KeyAuthorization: ch.keyAuth}
	wg.Go(func() {
		for _, r := range c.share.CallAll(ctx, c.others(), m) {
			if r.Err != nil {
				c.log.Warn("challenge not sent to node, which may fail the certificate authority's check", "node", r.Node, "err", r.Err)
			}
		}
	})
	return wg
}
