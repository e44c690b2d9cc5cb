// Package participant is the interface between a room and everybody in it: WebRTC clients, WHIP publishers, WHEP viewers, recorders and
// forwarded participants. The room does the same for all of them. It admits them, counts their seats, sends their records to other nodes,
// carries their media, and executes the commands of the server API.
//
//	a kind ── Rooms.Enter ─▶ room ── Participant ─▶ the kind: subscriptions, moderation, recordings, the end
//	       ── Seat ────────▶ room: sources, subscriptions, leaving
//
// # Add a kind
//
// A new kind, such as a telephone line, is one package that gets [Rooms] from package node:
//
//  1. Implement [Participant]. Embed [Passive] for the events that do not matter.
//  2. Authenticate the caller, and call [Rooms.Enter] with its identity and permissions.
//  3. To send, call [Seat.Publish], and write RTP packets to the source's streams.
//  4. To receive, attach an rtpstream.Sink to the source in [Participant.Subscribed], and set its demand. Close it in Unsubscribed.
//  5. Call [Seat.Leave] when the caller hangs up. After [Participant.Draining] the node waits for that until the deadline.
//
// test/participant_test.go has a complete example. Data messages and moves to another node or room need a LiveKit client.
//
// # Goroutines
//
// None. The room's goroutine calls a Participant, beginning before Enter returns. Its methods must neither block nor call the Seat.
package participant
