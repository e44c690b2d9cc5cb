// Package localroom in detail: the reasons for the design of rooms, data and speech, and their known limits.
//
// # Rooms
//
//   - The endpoint (certificate, sockets) is created after the JoinResponse was sent. Calls that need it wait in their order.
//   - A room has one command loop, which never waits for other parts. Signalling, endpoints and the directory post to its queue. Only
//     clients wait for a room; the directory and endpoints never do, so no two parts can wait for each other.
//   - If a room has no owner, the node asks the room's homes for its other nodes after 1, 2, 4 … 15 s, and reports to those (package directory).
//   - A session without signalling is kept for 15 s. Another node takes the participant over if its client resumes there (takeover.go).
//
// # Audiences
//
//   - The work for a listener that joins, changes or leaves does not depend on the size of its room. A message for many clients is encoded
//     once (signal.Broadcast). A large room also sends fewer of them: see audience.go.
//   - Every client gets the record of every visible participant, as the SDKs expect. Those bytes grow with the square of a visible audience.
//   - Changes of publishers and messages to everybody are not gathered: each costs one write for each client.
//
// # Data
//
//   - One stream between two nodes carries all rooms. Reliable data may fill half of its queue, and a single room no more than the
//     others leave free (8 MB if it is the only one), so there is always space for the first message of another room.
//   - A sender is paced by its fastest recipient, and by a slower one only when that is 16 MiB behind (reader.go).
//     With a short backlog a slow reader would delay all others. With a long one alone, a sender would be done with a
//     file long before its only reader, and its next call to that reader would time out.
//   - A client that would miss a reliable message is disconnected, because the protocol cannot tell it of a gap.
//   - A message to an unknown identity waits three seconds for its record, because data takes the direct way between nodes, and records
//     the way over the owner.
//
// # Speech and quality
//
//   - Every node ranks all microphones of a room by the levels that reach it, every 300 ms, and immediately when a microphone becomes
//     loud. In rooms with more than rooms.speakers microphones, a node forwards one of its own from the packet that is 9 dB louder than
//     the noise floor (or reaches −40 dBov) until two seconds after the last such packet. It blocks the microphone if rooms.speakers and
//     three others are louder by 4 dB. The dominant speaker changes when another participant has been 4 dB louder for 0.7 s.
//   - A participant's connection quality is the worst rating of the media it sends and receives, every five seconds. Clients see a
//     decrease immediately and an increase gradually. A changed score alone does not cause a new record: with 200 participants that
//     would be 40,000 messages. Bit rates count only below a tenth of the announced one, since a still scene needs little. A video that is
//     paused for lack of bandwidth counts as one that does not arrive.
//
// # Timelines
//
//   - The round that rates connections also takes the samples. A sample is the difference of two readings of counters, so it begins and ends with a
//     fault. Its score rates what is left after repair, and its losses are those before.
//   - Hidden participants have a timeline. Recorders, forwarded copies and devices that only ring have none.
//   - A silence is judged two seconds after its end, when it is known whether the client's address has changed. Samples wait for that.
//
// # Known limits
//
//   - Without transport-wide feedback, as in a call without video, the loss towards a client follows its receiver reports. Browsers send those for
//     audio about every five seconds, so that loss shows up to a sample late.
//   - Of a way over a relay, only the last link has counters here. The link before it adds the relay's smoothed loss and round trip.
//   - The length of loss bursts is known only for media from a client to the node. For a client that publishes and receives nothing, the
//     delay is unknown.
//   - In the trace of a join, media.out includes the whole path from the source's node. A request that was refused for its token appears
//     as a join without children.
package localroom
