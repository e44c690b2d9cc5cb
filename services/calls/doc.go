// Package calls rings users on all their devices, wherever these are connected, and keeps the history of their calls.
//
//	Start ─▶ the shards of the users say where their devices are
//	  │
//	  └─▶ the call's node decides ─▶ version ═▶ the nodes of the devices: events ─▶ Inbox
//	           ▲                        ├═▶ the shards of the users (busy, presence) and of the call's ID (the copy)
//	Act ───────┘                        ├─▶ push to the devices that do not acknowledge
//	                                    ├─▶ milestones ─▶ webhooks
//	                                    └─▶ WAL, and the database whenever it answers
//
// # Who knows what
//
// The shard nodes of a key are those that it hashes to (cluster.Homes). The first is its primary.
//
// A call is a replicated record. The node where it was started decides its changes, one at a time. So a ring needs
// neither Raft nor the database, and a room is opened only when somebody joins it. When that node is gone, the primary
// of the call's ID takes it over under a higher epoch. A request is answered after another node has its result, and a
// WAL has it. Any other node finds a call by its ID, and then follows it. A meeting is a call that people enter by a
// link. A user is in a call on one leg, which another device may replace (call.Leg). Times are those of the mesh.
//
// A user has two shard nodes. A node with a device of the user, or of somebody who has the user as a contact, follows
// the user there, and rings such a user without asking. For any other user it asks the primary once. If a device has
// connected meanwhile, or the primary was too new to know of it, the primary tells the call's node, and the device
// rings a moment later. So a node's work grows with its own users and its shard. Only erasure asks all nodes.
//
// Raft has a bounded deny list, by which no block fails open. Rings only read this node's view of it.
//
// Two sides of a partition can each accept the same ring. After the heal one version wins, and the other device is
// removed from the room. An answer or a hang-up that only the losing version has is kept. A side without Raft's quorum
// takes calls over only for a user's request, and ends no call because of who is missing in its room.
//
// # Parts
//
// Each project has a [Service] of its own, in which names are plain. A projectSet makes and ends them (projects.go),
// and has what they share: the database, the deny list, the WAL and the connections between nodes.
//
// newService builds the parts in this order (wiring.go). Each uses only parts above it, and the project's lock.
//
//	board           the calls in memory                        board.go
//	rateLimits      of users and links                         allowance.go, linklimits.go
//	policy          blocks and other restrictions              restrictions.go, denylist.go
//	messenger       requests and notices to other nodes        messenger.go
//
//	replicator      copies of calls: on other nodes, on disk   records.go, find.go, wal.go
//	historyWriter   writes behind to the database              historywriter.go
//	webhookOutbox   milestones, until their events are safe    milestones.go
//	qualityTracker  what nodes measure, and outages            quality.go, stays.go
//	decider         every change of a call                     decide.go, hosts.go, keys.go, acknowledge.go,
//	                                                           takeover.go, outcome.go, roomcommands.go
//	deduplicator    idempotency keys                           repeat.go
//
//	userTable       settings, devices, presence                people.go, shard.go, interest.go, presence.go,
//	                                                           inboxstate.go
//	resolver        finds users: cache, shard, database        lookup.go
//	delivery        events to inboxes, and their receipts      inbox.go, receipts.go
//	pushSender      push notifications                         pushes.go, webpushkey.go
//
//	roomReconciler  looks into the rooms of calls              rooms.go
//	dialer          starts calls, joins two that cross         start.go, crossing.go
//	lobby           joins by link, and waiting rooms           meeting.go, waiting.go
//	recovery        the calls of an earlier process            recovery.go, restart.go
//
// The Service stands on all of them: its methods check a request, and pass it through the parts. Two kinds of event go
// the other way, each by an interface that the Service implements:
//
//   - receiver: the messenger gets a message of another node (dispatch.go).
//   - callObserver: the replicator gets a new version of a call, or drops one, or its node is gone (changes.go).
//
// # Entry points
//
// [New], [Service.Run], [Service.Of], [Service.DeleteProject]. Package services/calls/api calls the other methods. The
// node reports rooms with [Service.RoomChanged], [Service.Refused], [Service.Measured] and [Service.Noted]. It asks
// [Service.Allows] and [Service.Expels] who may be in them, and [Service.Silences] who may not be heard.
//
// # Goroutines
//
//   - Run: time-outs, changes of shards, gathered notices, and what is forgotten, for all projects.
//   - historyWriter.run, expire, keepWebPushKey, closeRooms, denyList.maintain: one each. writeWAL: two.
//     Another project has one while it writes its history, and one while it ends.
//   - one for each push, each look into a room or a waiting room, each shard node that a request asks, each caller who
//     is being written to the database, each call that is searched for or compared with the database, and each inbox
//     that waits for the database.
//
// One mutex of each project guards its calls, people and inboxes. Nothing blocks while it is held.
//
// # Units and limits
//
// The limits hold for each project. A node decides 200,000 calls, and takes as many calls and a million users from each
// other node. It keeps 50,000 calls that are stored, and 100,000 that wait for the database. An inbox holds 2048
// messages.
package calls
