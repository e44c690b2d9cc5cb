// Package calls rings users on all their devices, wherever these are connected, and keeps the history of their calls.
//
//	Start ─▶ the homes of the users say where their devices are
//	  │
//	  └─▶ the call's node decides ─▶ version ═▶ the nodes of the devices: events ─▶ Inbox
//	           ▲                        ├═▶ the homes of the users (busy, presence, history) and of the call's ID (the copy)
//	Act ───────┘                        ├─▶ push to the devices that do not acknowledge
//	                                    ├─▶ milestones ─▶ webhooks
//	                                    └─▶ journal ─▶ database, whenever it answers
//
// # Who knows what
//
// A call is one of the cluster's records (records.go). The node where it was started decides its changes, one at a time. So a ring needs neither Raft
// nor the database, and a room is opened only when somebody joins it. When that node is gone, the home of the call's ID takes it over under a higher
// epoch. A request is answered after another node has its result, and a log has it (acknowledge.go, recovery.go).
// Any other node finds a call by its ID, and then follows it (find.go).
//
// A user has two homes (homes.go). A node with a device of the user, or of somebody who has the user as a contact, follows the user there (interest.go),
// and rings such a user without asking. For any other user it asks the first home once (lookup.go). If a device has connected meanwhile, or a home was
// too new to know of it, the home tells the call's node, and the device rings a moment later.
//
// So a node's work grows with its own users and its share of the homes. Only erasure asks all nodes.
//
// Raft has a bounded deny list, by which no block fails open (denylist.go, restrictions.go). Rings only read this node's view of it.
//
// crossing.go joins two calls in opposite directions, repeat.go recognises a repeated request, and milestones.go carries the backend's events over a
// takeover. restart.go keeps the calls of a mesh of one node over a restart. Times are those of the mesh (clock.go).
// keys.go passes on the keys of end-to-end encryption. quality.go collects what nodes measure of a call's users, with their outages.
// outcome.go decides whether a call has failed.
//
// The database is cluster/db. Calls are one of its users (database.go), and write their history behind (journal.go).
//
// A meeting is a call that people enter by a link (links.go, meeting.go, waiting.go). Its hosts' decisions are in its record (hosts.go).
// A user is in a call on one leg, which another device may replace (call.Leg).
//
// Two parts of a partitioned mesh can each accept the same ring. After the heal one version wins, and the other device is removed from the room.
// An answer or a hang-up that only the losing version has is kept. A part without Raft's quorum takes calls over only for a user's request,
// and ends no call because of who is missing in its room.
//
// # Projects
//
// Each project has a Service of its own, in which names are plain (projects.go). They share the database, the clock, the metrics and the connections
// between nodes. A projectSet makes and ends them.
//
// # Parts
//
// The exported methods of a Service check a request, and pass it through its parts. Each part is a type with one job, which has its own state and
// names the other parts that it uses (wiring.go). What belongs to one call or user is in an entry of the board, or in a person.
// dispatch.go passes the messages of other nodes to the parts.
//
// # Entry points
//
// [New], [Service.Run], [Service.Of], [Service.DeleteProject]. Package services/calls/api calls the other methods.
// The node reports rooms with [Service.RoomChanged], [Service.Refused], [Service.Measured] and
// [Service.Noted], and asks [Service.Allows] and [Service.Expels] who may be in them, and [Service.Silences] who may not be heard.
//
// # Goroutines
//
//   - Run: time-outs, new homes, gathered notices, and what is forgotten, for all projects.
//   - writeJournal, expire, keepWebPushKey, closeRooms, denyList.maintain: one each. writePending: two.
//     Another project has one while it writes its journal, and one while it ends.
//   - one for each push, for each look into a room, for each home that a request asks, for each caller who is being written to the database,
//     for each call that is searched for or compared with the database, for each look into a waiting room, and for each inbox that waits for the database.
//
// One mutex of each project guards its calls, people and inboxes. Nothing blocks while it is held.
//
// # Units and limits
//
// The limits hold for each project. A node decides 200,000 calls, and takes as many calls and a million users from each other node.
// It keeps 50,000 calls that are stored, and 100,000 that wait for the database. An inbox holds 2048 messages.
package calls
