// Package revocation remembers which access tokens were revoked, on every node of the mesh.
//
//	server API ── Revoke ──▶ Store ─┬─▶ file of this node
//	                                ├─ cluster ──▶ node B: its file, then the confirmation
//	                                └─ cluster ──▶ node C
//
//	every 10 s, and when a partner appears ── digests ──▶ one of a few partners: the revocations that this one lacks
//
// A revocation consists of a room, an identity and a time: tokens of that participant whose validity began earlier are refused. Of two
// revocations for the same participant the later one holds, so that nodes can exchange their lists in any order and end with the same one. No
// quorum is needed.
//
// # Entry points
//
// [New], [Store.Run]; [Store.Revoke] for the server API, [Store.Revoked] for everybody who accepts tokens.
//
// # Goroutines
//
// Run: one that fetches what this node has missed, and one that repeats its revocations to nodes that return.
//
// # Units and limits
//
// A revocation takes 24 bytes, and is kept for a year after its time ([Kept]). There are at most a million ([Max]), about 60 MB of memory; then
// Revoke fails. A project besides the default one gets at most as many as remain free, so that it cannot take all. Names are stored as hashes.
//
// # References
//
// docs/wire.md; the file's format is in file.go.
package revocation
