// Package room keeps the state of one room on one node: its participants on this node and on others, their sources, and the subscriptions of the
// participants on this node. Each operation returns its consequences as effects, which the caller has to execute.
//
//	signal ── Attach, Upsert, Subscribe, Remove ─▶ ┌──────┐ ─▶ []Effect: Attach · Detach · ParticipantsChanged · …
//	directory ── Upsert, Remove, SetMeta ────────▶ │ Room │
//	media ── Receives, RemoteSubscriber ─────────▶ └──────┘ ─▶ Visible, Wanted, Subscribers, …
//
// Effects have to be executed in order. A source is detached before clients learn of its end, and attached after they learn of it, because they
// discard media of participants they do not know.
//
// A participant is subscribed to a source if it requested the source or subscribes automatically, if it may subscribe, and if the publisher is not
// hidden and allows it. No participant receives its own sources. If an identity joins again, the new participant replaces the old one.
//
// The work for a listener that joins, changes or leaves does not grow with the other listeners (index.go). In a large room its record is not sent at once,
// but gathered with those of others (gather.go).
//
// # Entry points
//
// [New], [Room.Attach], [Room.Upsert], [Room.Remove], [Room.Subscribe], [Room.SetMeta], [Room.Receives], [Room.RemoteSubscriber],
// [Room.Flush], and the queries in view.go.
//
// # Goroutines
//
// None. The package uses no clock, network or lock; the owner of a Room serialises the calls.
//
// # Units and limits
//
// [MaxSubscriptionRequests] explicit requests are kept for each participant. [Room.LimitSubscriptions] limits its subscriptions. The caller limits the number of participants.
//
// # References
//
// LiveKit client protocol (ordering of update and media), RFC 7656 (participant, source).
package room
