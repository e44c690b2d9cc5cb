// Package handover lets a client's encrypted connection go on at another node, so that a drain does not interrupt its media.
//
// A client that sees another certificate drops its keys at once, and is deaf and mute until ICE and DTLS are done. With the same certificate,
// keys and SSRCs it only restarts ICE, and uses its former path until the new one works (RFC 8445 §9):
//
//	client             new node                       former node
//	  │ resume ──────────▶│ Request ─────────────────────▶│
//	  │                   │◀───────────────── Connection  │  keys and streams
//	  │ offer, answer, ICE│                               │  still sends and receives
//	  │ its media ───────▶│ the same packets ────────────▶│  for subscribers who have not changed over yet
//	  │                   │ release ─────────────────────▶│  stops sending
//	  │◀────────── media  │◀──────────────────── Release  │  where each stream has stopped
//
// Pion cannot take over a DTLS session, and data channels need one. So it makes a handshake with a client inside the process, and a [Bridge]
// converts the records between the keys of that session and those of the real client. The client's SCTP association restarts.
//
// A client with two peer connections has two such handovers side by side. On its subscriber connection the new node offers the ICE restart.
//
// A node hands over only a client whose signalling has left it, and each connection only once. Nodes have access to the media of all calls anyway.
//
// # Entry points
//
// On the new node [Request.Ask], then [Arrival] and [NewBridge]. On the former one [Accept], then [Departure].
//
// # Goroutines
//
// [Arrival.Run] has two, which end with the stream. A Bridge has those of Pion's DTLS client during the handshake, which takes milliseconds.
//
// # Units and limits
//
// DTLS 1.2 with AES-128-GCM and the node as its server; other sessions are not handed over. A session moves at most 4095 times. A message has at
// most 1 MiB, and 256 packets wait for the former node.
//
// # References
//
// RFC 6347 §4.1 (records), RFC 5288 §3 (their encryption), RFC 3711 §9.1 (no index twice under one key).
package handover
