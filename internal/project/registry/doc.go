// Package registry keeps the projects of a mesh: in Raft, and on the disk of each node.
//
//	Create, Change ─▶ check ─▶ seal ─▶ Raft ─────────▶ each node: open ─▶ project.Table
//	                            └─ once committed, to all live nodes ─┘ └─▶ its file ─▶ Raft again, if that has less
//
// A project is one record with a version. A change reads it, and puts the next version; of two at once, one is repeated. A node takes each
// version above its own, and Raft's if both are the same. So the files bring the projects back after a restore, after the loss of Raft's log, and
// when the group that had them gives way to another. A deletion counts as later than any other change.
//
// # Sealing
//
// A record is sealed with AES-256-GCM (record.go). Its outline is readable without the key: state, limits, regions, codecs and retention. A node
// that cannot open a record serves only the outline, which has no API key. So it lets nobody in, and deletes nothing too early.
//
// # Deleting
//
// The record of a project that is gone has only its ID, state and time of creation. Each node purges the project's data twice. When all members
// have, the state becomes Deleted, and each node purges once more, and again after each start (deletion.go).
//
// # Entry points
//
// [New], [Registry.Run]; [Registry.Create] and [Registry.Change] implement [project.Manager]; [Registry.Problems] is for the operator.
//
// # Goroutines
//
// Run has two: one follows Raft, one purges. Both sleep while nothing is to be done. Other nodes are answered in goroutines of the cluster.
//
// # Units and limits
//
// A record has at most 64 KiB, and a mesh gives 4096 IDs in its life. A change takes at most ten seconds in Raft, and five for the other nodes. What
// concerns several projects (their number, their identity providers) is checked by the asked node, so two nodes that are asked within the same
// moment can both agree.
//
// # References
//
// RFC 5869 (HKDF); NIST SP 800-38D §8.2.2 (GCM with random nonces).
package registry
