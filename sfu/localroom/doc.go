// Package localroom contains the rooms with participants on this node. Every participant has a seat (seat.go), through which it enters,
// publishes, subscribes, is moderated and leaves. Its kind implements participant.Participant: client.go, peer.go, forward.go, or
// another package, which acts through member.go. The seat has the timeline, the usage, the profile and the sending of data.
// A session is the seat of a WebRTC client, with its signalling and the endpoint for its media.
//
//	clients ─ws─▶ signal ─▶ Session ─┬─▶ sfu endpoint ─▶ rtpstream.Source ─▶ senders
//	                 ▲               │                        ▲   │
//	                 │               ▼                        │   ▼
//	            room (effects) ◀─── Room ───▶ directory     cascade ─QUIC─▶ other nodes
//
// Package room determines the updates and sources that each participant gets; this package sends them. join.go describes how a client joins,
// media.go how a source reaches a subscriber on another node, subscribed.go how its publisher learns of that, and dismissed.go how a client that
// was offline learns that its session was ended.
//
// # Entry points
//
//   - New, Registry.Use, Registry.Run: the rooms of a node.
//   - Registry.Enter: the seat of every new participant.
//   - Registry.Check, Join, Resume, TakeOver: for a client that connects. Registry is also the directory's Handler.
//   - Registry.JoinPeer: Join for a client of WHIP or WHEP.
//   - Registry.Find, All; Room.View: the state of rooms. Room.Connected, Session.Move, Registry.ServeHandover: clients that move to other nodes.
//   - Deps.Timeline, Deps.Noted, Registry.NodeFailed: what happens to each participant (timeline.go).
//   - Registry.NoteRefusal: a refused join as a session (refusal.go).
//   - Registry.Tally: what each project uses of this node.
//   - Room.Movable, Session.Relocate: clients that move to a nearer edge.
//
// # Goroutines
//
//   - Registry.Run: triggers the periodic work of all rooms.
//   - commandQueue.run, one per Room: executes the commands that signalling, endpoints and the directory post, in order. It ends after the
//     last participant has left this node.
//   - rateConnections, one per room every five seconds: collects the statistics of the room's endpoints, then ends.
//   - restoreProfile, one per client that joins if its earlier profile is not known on this node: requests it from the room's owner, at most
//     five seconds.
//   - traceFirstMedia, one per client whose join is traced: waits for its first packets, at most 30 seconds.
//
// # Units and limits
//
// A room's command queue holds roomQueueLength commands. A full queue blocks the clients of that room and nothing else.
//
// # References
//
// RFC 7667 §3.7; ITU-T G.107.2 (ratings of speech).
package localroom
