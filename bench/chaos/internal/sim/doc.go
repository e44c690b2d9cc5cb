// Package sim tests the table of guarantees in docs/planning/reliability.md: it runs a workload against a whole mesh under overlapping faults, and
// checks the history.
//
//	seed ─▶ Schedule ─▶ faults ───▶ World: nodes in virtual time (this package's tests), or processes (package chaos)
//	           │                      ▲ public APIs only
//	           └──────▶ workload ─────┴─▶ history ─▶ checker ─▶ violations ─▶ Shrink
//
// A schedule is a series of episodes. In each, the workload runs while faults begin and end. Then the mesh must become whole, and every node
// must show all that was acknowledged so far. After the last episode, everything that began must end, and no node may keep any of it.
//
// A seed fixes the mesh, the faults and the workload's choices, but not Go's scheduler or the nodes' random numbers. So a schedule may
// need a few runs to fail again.
//
// # Fault model
//
// Any number of nodes may crash, pause or be cut off at once. An episode loses at most one disk, and only in a mesh of three or more. A node
// with a stale disk returns after the episode's other faults, because a quorum of stale and lagging voters cannot
// know what it lacks.
//
// A founder that returns with an empty disk and reaches nobody is out of the workload until it meets the mesh.
//
// # Entry points
//
// [Generate], [Parse], [Run], [Shrink].
//
// # Goroutines
//
// One for each fault, story, participant and inbox, one that polls each node, and the webhook receiver's. Run waits for them.
//
// # References
//
// J. Zhou et al., "FoundationDB: A Distributed Unbundled Transactional Key Value Store" (2021), §4. L. Lamport, "On Interprocess
// Communication" (1986), for regular registers.
package sim
