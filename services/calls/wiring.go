package calls

import (
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/services/calls/push"
)

// newService builds the parts of a project's service, each from those before it.
//
// Two of them call back, by the interfaces receiver and callObserver, and other nodes may be sending already. So the
// lock is held until all parts exist.
func newService(ps *projectSet, sc *scope, deps Deps, service *cluster.Service, pusher *push.Pusher) *Service {
	db := projectDatabase{ps.database, sc}
	s := &Service{scope: sc, deps: deps, db: db, projects: ps, built: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(s.built)

	s.board = newBoard()
	s.limits = newRateLimits(sc)
	s.policy = newPolicy(sc, db)
	s.messenger = newMessenger(sc, service, s)

	s.replicas = newReplicator(sc, ps.wal, s.board, s.messenger, s)
	s.history = newHistoryWriter(sc, historyDeps{
		db: db, board: s.board, policy: s.policy, messenger: s.messenger, replicas: s.replicas,
	})
	s.webhooks = newWebhookOutbox(sc, deps.Webhooks, s.board, s.replicas, s.history)
	s.quality = newQualityTracker(sc, s.board, s.messenger, s.history)
	s.decider = newDecider(sc, deciderDeps{
		db: db, wal: ps.wal, sfu: deps.Rooms, roomKnown: deps.RoomKnown, muteInRoom: deps.Mute,
		board: s.board, limits: s.limits, messenger: s.messenger, replicas: s.replicas, webhooks: s.webhooks,
	})
	s.repeats = newDeduplicator(sc, db, s.board, s.messenger, s.replicas)

	s.users = newUserTable(sc, userDeps{
		board: s.board, limits: s.limits, policy: s.policy, messenger: s.messenger, replicas: s.replicas,
		history: s.history, decider: s.decider,
	})
	s.resolver = newResolver(sc, resolverDeps{
		db: db, board: s.board, policy: s.policy, messenger: s.messenger, users: s.users,
	})
	s.delivery = newDelivery(sc, deliveryDeps{
		db: db, revocations: ps.deps.Revocations, revoked: &ps.revoked,
		board: s.board, policy: s.policy, messenger: s.messenger, replicas: s.replicas, users: s.users,
		resolver: s.resolver,
	})
	s.push = newPushSender(sc, pushDeps{
		db: db, pusher: pusher, pushed: deps.Pushed,
		policy: s.policy, users: s.users, resolver: s.resolver, delivery: s.delivery,
	})

	s.rooms = newRoomReconciler(sc, roomDeps{
		db: db, sfu: deps.Rooms, board: s.board, messenger: s.messenger, replicas: s.replicas, decider: s.decider,
	})
	s.dialer = newDialer(sc, dialerDeps{
		board: s.board, limits: s.limits, policy: s.policy, messenger: s.messenger, replicas: s.replicas,
		webhooks: s.webhooks, decider: s.decider, repeats: s.repeats, resolver: s.resolver,
	})
	s.lobby = newLobby(sc, lobbyDeps{
		db: db, board: s.board, limits: s.limits, policy: s.policy, replicas: s.replicas, decider: s.decider,
		resolver: s.resolver, dialer: s.dialer,
	})
	s.recovery = newRecovery(sc, recoveryDeps{
		db: db, board: s.board, policy: s.policy, replicas: s.replicas, history: s.history, quality: s.quality,
	})
	return s
}
