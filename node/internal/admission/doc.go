// Package admission decides who enters a room on this node, and whether a token still holds. Nodes are admitted to the
// mesh by package pki.
//
// [Admitter] takes participants of every kind through one sequence of steps (join.go), each of which asks one part:
//
//	Throttle    sheds joins under overload, and limits their rate
//	Redirector  forwards clients that this node does not serve: it drains, or is outside a room's regions
//	Access      checks revocations, the project's state, and the state of a call or a broadcast
//	Quotas      takes the places of a project's limits
//
// WebRTC clients come from package signal (clients.go), those of WHIP and WHEP through [WHIP], and participants inside
// the process through [Admitter.Enter]. Only this node's [Recorders] skip the steps.
//
// # Goroutines
//
//   - Throttle.Run: probes how long work waits for a core.
package admission
