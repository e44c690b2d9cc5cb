// Package sfu in detail: why clients are served the way they are, and what is not done well yet. Package bwe has the estimate.
//
// # Pion negotiates only
//
// Pion takes several times the processor time of a forwarded packet, and a system call for each. So a node seals and opens RTP
// and RTCP itself, and Pion keeps the handshake, ICE and data channels. Once ICE has selected a path, the node also renews the
// consent to it (sfu/transport/consent.go).
//
//   - Keys come from the master secret that Pion logs for each connection (RFC 5705) and from the ServerHello. Pion negotiates DTLS
//     1.2 only, and settings limit it to cipher suites and SRTP profiles that are known here. A client without keys has failed.
//   - Nodes answer as the DTLS server, because Chromium as DTLS client negotiates AES-GCM, and with the roles swapped AES-CM, which
//     costs six times as much.
//   - Two packets under one nonce break AES-GCM, and with AES-CM reveal what they have in common. So an SSRC belongs to one sender
//     for as long as the connection lives, and a sender seals no index twice. Without RTX a retransmission must come out with the
//     tag it had, else it is left out.
//   - ICE agents share our sockets through a demultiplexer of our own. A client that restarts ICE is heard at its old address
//     until it has a new path.
//
// # Joining and reconnecting
//
//   - There is no DTLS cookie exchange, because ICE has proven the client's address. The nearest candidate comes first, because
//     browsers check one each 50 ms. A camera starts at 300 kbit/s, because Chromium's probes at multiples of the 1 Mbit/s its
//     SDK asks for fill a narrow path.
//   - With one peer connection streams bear no transport-wide numbers until the browser speaks of them: it drops what comes
//     before it read the answer.
//   - The subscriber connection restarts ICE only after a second of silence, or when the client comes from another address.
//
// # What Pion loses
//
// Seen with Pion 4.2.20, pion/sctp 1.11.1 to 1.12.3 and server-sdk-go 2.16.7:
//
//   - PeerConnection.Close may wait for ever for an SCTP association whose writer failed during the handshake. It has two
//     seconds, then DTLS and ICE are stopped from here. The association and three or four goroutines stay.
//   - An m-line that is inactive in two offers in a row is deaf for good. To clients that say they are made of Pion (sdk=go)
//     m-lines without a source stay sendonly. Others lose everything on such an m-line.
//   - A client told of a new source on an m-line that has just gone inactive may lose the receiver, so an m-line rests for two
//     seconds.
//   - A track published anew sends one packet under its old sequence number and then begins lower. An index below all that were
//     ever taken cannot be a replay, so the window begins anew there.
//   - What comes before its answer is read from two goroutines without a lock. With one peer connection media follows 200 ms
//     after the answer.
//
// # Clients that flood
//
// A client hurts only itself. Feedback messages: 500 a second, five times what the busiest client sends; more counts as dropped
// for "report". Session descriptions may cost Pion 13 seconds for 512 kB, so an m-line may have twice the attributes that
// browsers come to, and reading takes five seconds at once at most. Loopback and private addresses stay among the candidates,
// because a mesh in one building needs them. A panic of Pion's over one client's words ends that client's endpoint alone.
//
// # Known limits
//
//   - A source without simulcast or layers that does not fit is paused whole. Of two equal sources the one subscribed to first
//     comes first. Playout delay and synchronous streams hold for later subscriptions only.
//   - Each of Pion's ICE agents wakes every 2 s for its timeouts, at a time of its own, and no setting stops that: some 4 % of the
//     processor time of 200 watching clients. A client that loses a third of its packets may count as disconnected for a moment.
//   - A client has 23 goroutines, nearly all Pion's (80 kB), 50 kB in buffers of Pion's readers and a connection for ICE-TCP that
//     it hardly uses. Packets from other nodes take the largest buffer.
//   - The old path is held for UDP alone, and only where the client restarts ICE. A subscriber connection that this node restarts
//     pauses for a round trip and a check.
package sfu
