// Package quota keeps each project within its limits, over the whole mesh.
//
//	node ── report: the places it holds and asks for, its requests, its bit rate ──▶ the project's home
//	     ◀─ answer: who gets a place, the totals, its share of the requests, the ceiling for subscribers ──
//
// A node reports once a second while it has anything of a limited project, and at once when a place is wanted or freed. It has one report of a
// project under way at a time, so that the home gets them in order and a storm of joins shares them. A project without limits causes no message.
//
//   - Participants, rooms and recordings are places (places.go). The home counts a place once, on however many nodes it is, so somebody who joins
//     again or moves needs no second one. It gets hashes, and no names.
//   - Requests never wait: each node spends its share of a bucket that the home keeps (requests.go).
//   - The bit rate is held by one ceiling for all of the project's subscribers (bitrate.go).
//
// # When nodes fail
//
// A home keeps only what the nodes can send again (home.go). It forgets a node that has not reported for forgetAfter. A new home goes by the totals
// that the nodes had from the former one, until all have reported. A node whose home does not answer within askTimeout goes by the totals that it
// last knew, so the limits can be passed for the seconds that it takes to replace a home. Each half of a divided mesh has the whole limits.
//
// # Entry points
//
// [New], [Quota.Run]. [Quota.Take], [Quota.Check], [Quota.Hold], [Quota.Reserve]; [Quota.Request]; [Quota.Now].
//
// # Goroutines
//
// Run, and one for each project whose report is under way. Reports of other nodes are answered in goroutines of the cluster.
//
// # Units and limits
//
// Bit rates are bits per second. A node keeps its own places, and a home those of its projects. A report has at most maxAsks questions, and
// otherwise only changes, unless the home lacks the report before it.
package quota
