package calls

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// newService connects the parts of a project's service. The caller adds the pusher and the methods in the cluster.
func newService(t *tenant, projects *projectSet) *Service {
	s := &Service{tenant: t, projects: projects, board: newBoard()}
	s.replicas = replicator{
		tenant: t, board: &s.board, decider: &s.decider, delivery: &s.delivery, follower: &s.follower, journal: &s.journal, limits: &s.limits,
		peers: &s.peers, presence: &s.presence, push: &s.push, quality: &s.quality, recovery: &s.recovery, rooms: &s.rooms, users: &s.users,
		webhooks: &s.webhooks,
	}
	s.decider = decider{
		tenant: t, board: &s.board, meetings: &s.meetings, peers: &s.peers, policy: &s.policy, replicas: &s.replicas, resolver: &s.resolver,
		rooms: &s.rooms,
	}
	s.dialer = dialer{
		tenant: t, board: &s.board, decider: &s.decider, limits: &s.limits, peers: &s.peers, policy: &s.policy, repeats: &s.repeats,
		replicas: &s.replicas, resolver: &s.resolver, webhooks: &s.webhooks,
	}
	s.limits = rateLimits{
		tenant:   t,
		refusals: ratelimit.NewKeyed[string](ratelimit.Per(3, 3*time.Second), maxCalls),
		rings:    ratelimit.NewKeyed[string](ratelimit.Per(t.cfg.RingsPerMinute, time.Minute), maxPeoplePerNode),
		searches: ratelimit.NewKeyed[string](ratelimit.Per(searchBurst, searchPeriod), maxPeoplePerNode),
		requests: ratelimit.NewKeyed[string](ratelimit.Per(requestBurst, requestPeriod), maxPeoplePerNode),
	}
	s.repeats = deduplicator{tenant: t, board: &s.board, peers: &s.peers, replicas: &s.replicas, reserved: map[string]reservation{}}
	s.users = userTable{
		tenant: t, board: &s.board, follower: &s.follower, limits: &s.limits, peers: &s.peers, policy: &s.policy, presence: &s.presence,
		replicas: &s.replicas,
		people:   map[string]*person{}, named: map[mesh.NodeID]int{},
	}
	s.follower = follower{
		tenant: t, eraser: &s.eraser, peers: &s.peers, presence: &s.presence, users: &s.users,
		changed: map[mesh.NodeID]time.Time{}, settling: map[*person]time.Time{},
	}
	s.presence = presenceHub{tenant: t, follower: &s.follower, users: &s.users, watchers: index[*person]{}}
	s.resolver = resolver{tenant: t, board: &s.board, follower: &s.follower, peers: &s.peers, policy: &s.policy, users: &s.users}
	s.delivery = delivery{
		tenant: t, board: &s.board, follower: &s.follower, journal: &s.journal, peers: &s.peers, policy: &s.policy, presence: &s.presence,
		replicas: &s.replicas, resolver: &s.resolver, users: &s.users,
		signedIn: map[*Inbox]struct{}{},
	}
	s.push = pushSender{
		tenant: t, delivery: &s.delivery, policy: &s.policy, resolver: &s.resolver, users: &s.users,
		warned: map[string]time.Time{},
	}
	s.rooms = roomReconciler{tenant: t, board: &s.board, decider: &s.decider, peers: &s.peers, recovery: &s.recovery, replicas: &s.replicas}
	s.meetings = lobby{
		tenant: t, board: &s.board, decider: &s.decider, dialer: &s.dialer, policy: &s.policy, replicas: &s.replicas, resolver: &s.resolver,
		links: newLinkLimits(),
	}
	s.quality = qualityTracker{tenant: t, board: &s.board, journal: &s.journal, peers: &s.peers}
	s.webhooks = webhookOutbox{tenant: t, board: &s.board, journal: &s.journal, replicas: &s.replicas}
	s.journal = journal{tenant: t, board: &s.board, peers: &s.peers, policy: &s.policy, replicas: &s.replicas, webhooks: &s.webhooks}
	s.recovery = recovery{
		tenant: t, board: &s.board, journal: &s.journal, policy: &s.policy, quality: &s.quality, replicas: &s.replicas,
		leftovers: map[string]leftover{},
	}
	s.policy = policy{tenant: t, board: &s.board, presence: &s.presence, resolver: &s.resolver, users: &s.users}
	s.peers = messenger{tenant: t, replicas: &s.replicas, gathered: map[mesh.NodeID]*notice{}, contacted: map[mesh.NodeID]struct{}{}}
	s.eraser = eraser{
		tenant: t, board: &s.board, decider: &s.decider, delivery: &s.delivery, journal: &s.journal, peers: &s.peers, presence: &s.presence,
		recovery: &s.recovery, replicas: &s.replicas, resolver: &s.resolver, users: &s.users,
	}
	s.journal.initQueues()
	s.follower.changed[s.self] = time.Now()
	return s
}
