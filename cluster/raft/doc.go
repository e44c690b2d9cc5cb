// Package raft determines which node owns which room. It uses a Raft group that the nodes of a mesh form automatically.
//
//	Claim, Release, Reassign                              Lookup, Entries, Watch
//	       │ leader? else ask it (service "ownership")               ▲
//	       ▼                                                       view ◀── frames of a voter (watcher)
//	  proposals ─▶ Raft log ─▶ majority ─▶ fsm(table) ─▶ feed ───────┴──▶ frames to watchers (voter)
//
// The table maps a room to its owner and epoch. Epochs come from a single counter for all rooms, so they are unique, and a room's
// epoch only increases, even after a release. An entry also holds the room's settings (settings.go), so that they survive the loss
// of its owner. The table is pure (state.go); commands carry their own time.
//
// The group also counts uses of join tokens (tokens.go), so that a token for one node admits one node, whichever member receives
// it.
//
// And it is the log of the key-value store, package kv (records.go).
//
// # Voters
//
// At most five nodes vote, and the others watch one of them. The leader manages the seats as Consul's autopilot does: it stages a node,
// promotes it when it has caught up, and only then removes the voter that it replaces. voters.go decides, autopilot.go acts. A node that
// stops first has its seat passed on (handover.go). One whose log is empty or a copy has no vote until it has caught up, and a removed one
// drops its log (recovery.go). One with a full disk watches a voter until it is replaced (writes.go).
//
// # Disk and memory
//
// Both follow the live data, at any rate of writes. The compactor takes snapshots and trims the log by bytes,
// replaces a file that has become too long, and holds entries back while it lags, on followers too (compactor.go). A
// start reads the log page by page, and compacts a large one before Raft runs, even on a full disk (offline.go).
//
// # Projects
//
// The leader queues commands by project and kind, and gives each queue the same bytes (fairqueue.go). It refuses a
// command by which a project would exceed its share of the table (usage.go). Records have no project: their queues
// and quotas are by space, and their writers limit what one project stores.
//
// # Founding a group, and meeting another
//
// A group's ID is stored in the data folder before any other state and starts every Raft stream, so that two groups never mix. A node
// without state waits until gossip announces a group. With Config.Bootstrap it founds one (found.go), unless Deps.Awaits names missing
// nodes, another node has mentioned a group, or BootstrapWait has not passed. Of several such nodes, the one with the smallest ID does.
//
// Two groups can still meet, if a founder had lost its disk and could reach no other node. groups.go decides which one stays, as a rule
// the older one, even without a quorum. Nodes of the younger group move their log to DataDir/aside and change sides; their clients stay
// connected. A node of an older group that loses keeps its log: it waits if voters may return, and otherwise stops with ErrForeignCluster.
//
// A group that can never elect a leader is replaced from the best copy of its table, but only when each voter has answered or is
// Deps.Dismissed (refound.go). Warning reports what may have undone committed entries.
//
// # Further groups
//
// A [Replica] is a node's part in another group, with a state of its user's: the database is one. It shares the log
// store, the autopilot and the recovery, and has no watchers. Its user decides who founds it (replica_store.go).
// Only its leader reads, under a lease (replica_lead.go). Its state is its snapshot (replica_snapshots.go), and its log
// is emptied every few seconds (replica_trim.go).
//
// # Entry points
//
// New, Run. Claim, ClaimFor, Describe, Release, Reassign, Spend and Sync go to the leader and retry until their
// context ends. Lookup, Entries, Store, Watch, CaughtUp and Status read what this node knows and never block. Deps.Net
// is the mesh network (OverMeshnet).
// Call HandOver before ending Run.
//
// # Goroutines
//
//	dispatch     1  calls watchers; woken by the view
//	sourceLoop   1  feeds the view, from fsm or from a voter's stream
//	clusterLoop  1  group ID, founding, other groups, metrics; every StatusInterval; asks up to 30 nodes at once when a group is in doubt
//	catchUpLoop  1  commits a barrier after the start; ends recovery, notices removal; every StatusInterval
//	upgradeLoop  1  upgrades the table, on the leader, when the last node of release 0.4 has left (release04.go)
//	screenLoop   1  passes requests to Raft, except those for the vote of a recovering node
//	compactor    1  snapshots, trims and shrinks the log; woken by each command
//	voterLoop    1  Raft configuration, on the leader; every VoterInterval, and when a voter stops
//	warmLoop     1  connections between voters; every VoterInterval, one more goroutine per voter while it dials
//	succession   1  reports a silent leader, and stands for election if it is the successor; one more goroutine per report
//	proposeLoop  1  takes proposals from the fair queue, writes the log
//	commitLoop   1  reads futures in log order, answers
//	spreadLoop   1  informs followers of the latest commit at once
//	pipeline     n  on the leader, one per follower; ends when Raft closes it
//	serve        n  one per service stream, at most 2048; the network's goroutine
//	handle       n  one per accepted Raft connection, plus one per stream until its hello is read
//
// Raft and the store have their own goroutines. All end with Run's context.
//
// # Units and limits
//
//   - 200,000 rooms. Names are limited by package mesh. Settings: 516 KiB per room. Those above 2 KiB have 256 MiB
//     in total, and 32 MiB for each project but the default one. Whole entries have 320 MiB and 64 MiB.
//   - 20,000 uses of join tokens, forgotten a day after the token expired.
//   - Requests and frames are little larger than the settings of one room.
//   - A watcher that is 1024 changes behind, or 8 MiB more than the table has, receives the whole table again.
//   - A lost leader is replaced after Config.SuccessionAfter and one and a half to two round trips (succession.go). If a second voter
//     has just failed, Raft's own election takes one to three seconds.
//
// A command of a version unknown to this release changes nothing; it is counted and logged. A release that adds commands must not
// send them before every voter supports them.
//
// A copy of the data folder is known by the inode and birth time of the log's file. A snapshot of a whole disk keeps both, so its node
// votes with the log that it has. A recovering node has also forgotten its term, and relies on LeaderLeaseTimeout having ended the
// leaders of earlier ones.
//
// # References
//
// Ongaro, Consensus: Bridging Theory and Practice (2014): §4 membership, §6.4 clients, §9.6 pre-vote. hashicorp/raft v1.7, and
// hashicorp/raft-autopilot for the order of changes. Histories are checked by anishathalye/porcupine, as etcd's are.
package raft
