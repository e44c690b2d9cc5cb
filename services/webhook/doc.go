// Package webhook delivers the events of rooms to applications over HTTP: each at least once, and those of a room in order. What an event contains is
// opaque to this package.
//
//	owner of the room ── Add ──▶ queue per receiver and room ── POST, signed ──▶ application
//	                               │              │
//	                               ▼              ▼ at once
//	                            journal     copy at a home of the room
//
// A room's next event is sent after the receiver has taken the one before (2xx), or has rejected it: a rejected event is set aside,
// and repeated seldom (rejected.go). Rooms do not wait for each other, nor for the disk or the receivers.
//
// What happens to waiting events when nodes fail:
//
//	the room gets a new owner   │ it claims the room: the homes and former owners hand over earlier events, before it sends its own
//	nobody owns the room        │ the node with the copies delivers them after Config.AdoptAfter
//	the node stops              │ it first copies its events to nodes that do not drain (leave.go)
//	the node restarts           │ it continues with its journal, except for events that another node has taken over
//	node and copy are both lost │ their events are lost, and so is one whose node is lost before its copy has left
//
// An event that begins a room or a visit leaves a will: the event that ends it, in case no owner can announce that (wills.go).
//
// An event can be repeated, also after later events of its room if two nodes could not reach each other. Its ID stays the same. A failed node's
// events can come after those of the new owner if both homes of the room are new by then, because only their node moves the copies.
//
// A room's first event waits up to ten seconds for a home that does not answer. Rooms with other homes do not wait for it, and later rooms only if they
// have had another owner, or have no other home that answers.
//
// The events of a pinned room are copied to its homes among the nodes of its regions, and handed over to no other node.
//
// An event goes to the receivers of its room's project, and a key of that project signs it (receivers.go).
//
// # Entry points
//
// [New], [Webhooks.Run], [Webhooks.Add], [Webhooks.Begin], [Webhooks.Safe], [Webhooks.Status], [Webhooks.Problems],
// [Webhooks.Attempts]; [Webhooks.CheckRequestedBy] and [Webhooks.AddFor] for receivers that
// requests name; [Webhooks.Redact] and [Webhooks.EraseIn].
// [Deps] contains the functions of the node that the package uses.
//
// # Goroutines
//
//   - Run: writes the journal.
//   - keepClaiming, one: claims rooms. It starts one per node that it asks.
//   - keepCopying, one: finds the events to copy, and adopts those of failed nodes. It starts one per node that copies wait for.
//   - keepExecuting, one: finds the wills to execute, in up to Config.Parallel more.
//   - deliver, at most Config.Parallel per receiver: one request each.
//
// Requests of other nodes are answered in goroutines of the cluster. Run waits for all others.
//
// # Units and limits
//
// Per receiver at most Config.MaxEvents and MaxBytes wait on a node, copies included; the journal takes up to three times as much while it is
// rewritten. Beyond, and after Config.MaxAge, the oldest events are dropped and counted. If the disk is full, events wait in memory, within the same
// limits. The wills of a project count as one more receiver, and do not age.
//
// # References
//
// Requests: github.com/livekit/protocol, package webhook. Between nodes: proto/meridian/webhook/v1. On disk: journal.go.
package webhook
