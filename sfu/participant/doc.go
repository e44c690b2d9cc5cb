// Package participant is the interface between a room and everybody in it: WebRTC clients, WHIP publishers, WHEP viewers, recorders and
// forwarded participants. The room does the same for all of them. It admits them, counts their seats, sends their records to other nodes,
// carries their media, and executes the commands of the server API.
//
//	a kind ── Rooms.Enter ─▶ room ── Participant ─▶ the kind: subscriptions, moderation, recordings, data, the roster, the end
//	       ── Member ──────▶ room: sources, subscriptions, data, attributes, metered bytes, leaving
//
// Every kind passes the sequence of admission in node/internal/admission, and gets its seat from localroom's
// Registry.Enter. [Rooms.Enter] starts both for a participant without an access token. The request of a WebRTC, WHIP or
// WHEP client comes from its token instead.
//
// # Add a kind
//
// A new kind, such as a telephone line, is one package that gets [Rooms] from package node:
//
//  1. Implement [Participant]. Embed [Passive] for the events that do not matter. [DataReceiver] and [RosterWatcher] are optional.
//  2. Authenticate the caller, and call [Rooms.Enter] with its identity and permissions.
//  3. To send, call [PublishTrack] and [Track.WriteRTP].
//  4. To receive, attach an rtpstream.Sink to the source in [Participant.Subscribed], and set its demand. Close it in Unsubscribed.
//     Report what is sent on with [Member.Meter].
//  5. Call [Seat.Leave] when the caller hangs up. After [Participant.Draining] the node waits for that until the deadline.
//
// test/participant_test.go has a complete example. The room writes the events of the timeline. Its quality samples, data tracks, and
// moves to another node or room need a WebRTC client.
//
// # Goroutines
//
// None. The room's goroutine calls a Participant, beginning before Enter returns. Its methods must neither block nor call the Seat.
package participant
