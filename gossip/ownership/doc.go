// Package ownership determines which node owns which room. It uses a Raft group that the nodes of a mesh form automatically.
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
// And it keeps records (records.go): a key, a version and opaque bytes, which all nodes know.
//
// # Voters
//
// At most five nodes vote. The leader chooses them among the live members (voters.go). All other nodes watch one of the voters. The
// group's ID is stored in the data folder before any other state and starts every Raft stream, so that two groups never mix.
//
// # Founding a group, and meeting another
//
// A node without state waits until gossip announces a group. With Config.Bootstrap it founds one (found.go), unless Deps.Awaits
// names missing nodes, another node has mentioned a group, or BootstrapWait has not passed. If several such nodes wait, the one
// with the smallest ID founds the group.
//
// Two groups can still meet, if a founder had lost its disk and could reach no other node. groups.go decides which one stays: a
// group whose log still exists, then a working group before a new one if it is old or shares a voter with that, then the one with more voters. Nodes without state
// change sides at once. Nodes of the younger group move their state to DataDir/aside and change sides too; their clients stay
// connected. If a node's group is the older one and still loses, the node comes from another mesh. It stops with ErrForeignCluster,
// and an operator must decide about its state.
//
// If no voter has the group's log any more (the only voter of a mesh of two lost its disk), the node with the newest view founds a
// new group with the same rooms and records.
//
// # Entry points
//
// New, Run. Claim, ClaimFor, Describe, Release, Reassign, Spend and Put go to the leader and retry until their context ends. Lookup,
// Entries, Records, Watch and Status read what this node knows and never block. Deps.Net is the mesh network (OverMeshnet).
//
// # Goroutines
//
//	dispatch     1  calls watchers; woken by the view
//	sourceLoop   1  feeds the view, from fsm or from a voter's stream
//	clusterLoop  1  group ID, founding, other groups, metrics; every StatusInterval; asks up to 30 nodes at once when a group is in doubt
//	voterLoop    1  Raft configuration, on the leader; every VoterInterval
//	warmLoop     1  connections between voters; every VoterInterval, one more goroutine per voter while it dials
//	succession   1  reports a silent leader, and stands for election if it is the successor; one more goroutine per report
//	proposeLoop  1  reads proposals, writes the log
//	commitLoop   1  reads futures in log order, answers
//	spreadLoop   1  informs followers of the latest commit at once
//	pipeline     n  on the leader, one per follower; ends when Raft closes it
//	serve        n  one per service stream, at most 2048; the network's goroutine
//	handle       n  one per accepted Raft connection, plus one per stream until its hello is read
//
// Raft has its own goroutines. All end with Run's context.
//
// # Units and limits
//
//   - 200,000 rooms. Names are limited by package mesh. Settings: 516 KiB per room, 256 MiB in total, 32 MiB for each project but the default one.
//   - 4096 records of 64 KiB each.
//   - 20,000 uses of join tokens, forgotten a day after the token expired.
//   - Requests and frames are little larger than the settings of one room. A watcher that is 1024 changes behind receives the whole
//     table again.
//   - A lost leader is replaced after Config.SuccessionAfter and one and a half to two round trips (succession.go). If a second voter
//     has just failed, Raft's own election takes one to three seconds.
//
// A command of a version unknown to this release changes nothing; it is counted and logged. A release that adds commands must not
// send them before every voter supports them.
//
// If a group has lost most of its voters for good and Deps.Dismissed confirms it, the group continues with the longest log among
// the remaining voters. A voter that returns under its ID with an empty or outdated folder votes again, and the leader names it
// (outdated.go). Entries that only it and one other voter had may be lost together with that other voter.
//
// # References
//
// Ongaro, Consensus: Bridging Theory and Practice (2014): §4 membership, §6.4 clients, §9.6 pre-vote. hashicorp/raft v1.7. Histories are checked
// by anishathalye/porcupine, as etcd's are.
package ownership
