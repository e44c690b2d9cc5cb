// Package revocation remembers which access tokens were revoked, on every node of the mesh.
//
//	server API ── Revoke ──▶ Store ─┬─▶ Raft (table.go) ──▶ every node, also one that returns or starts later
//	                                └─ cluster ──▶ every member, which enforces it at once and confirms that
//
// A revocation consists of a room, an identity and a time: tokens of that participant whose validity began earlier are refused. Of two
// revocations for the same participant the later one holds, so that lists merge in any order. A denial is a record of the same
// form that takes only some permissions from those tokens (participants.go).
//
// Raft makes a revocation last, and the message to the members makes it act without a quorum. A node commits whatever it knows and Raft lacks. Its
// file has the list for backups. A node that starts asks a partner for what Raft may still lack (exchange.go).
//
// # Entry points
//
// [New], [Store.Run]; [Store.Revoke], [Store.Remove] and [Store.Deny] for the server API; [Store.CaughtUp],
// [Store.Refuses] and [Store.Denied] for everybody who accepts tokens.
//
// # Goroutines
//
// Run: one that follows the table, and one that commits what the table lacks. Revoke: one until it returns.
//
// # Units and limits
//
// A revocation takes 24 bytes, and does not expire. There are at most a million ([Max]), about 60 MB of memory. Then one
// record that revokes all tokens of that age replaces the old ones (floor.go), and without old ones Revoke fails.
// A project besides the default one gets at most as many as remain free, so that it cannot take all. Names are stored as hashes.
//
// # References
//
// proto/README.md; the file's format is in file.go.
package revocation
