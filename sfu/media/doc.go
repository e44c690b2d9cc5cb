// Package media forwards RTP and RTCP between the clients of a node. Package sfu negotiates with the clients; nothing here knows
// Pion's peer connections.
//
//	client ═SRTP═▶ Uplink ─▶ Receiver ─Packet▶ rtpstream.Stream ▶ Fanout ─┬▶ Sender ▶ Queue ▶ Downlink ═SRTP═▶ client
//	   ▲              │         ▲                                         └▶ (a flow to another node)
//	   └── PLI, NACK ─┘         └── Feedback: keyframes, demand ◀── Sender: layer choice, PLI/FIR of its client
//
// # Entry points
//
//   - Uplink: what comes up from a client. It decrypts packets, finds their source, and asks for lost ones.
//   - Downlink: what goes down to a client. It paces the packets of all Senders and divides the bandwidth among them.
//   - Sender: one source on its way down. It selects an encoding (package layers), rewrites it to one continuous stream
//     (rtpstream.Rewriter), answers NACKs from the stream's cache, and derives its sender reports from the publisher's clock.
//   - Receiver: one source that a client publishes, as an rtpstream.Source.
//   - Forwarder: the workers that write for all clients.
//
// # The way out
//
//	queue ─ worker ─▶ outBatch: one client's packets, padded to a common size where nearly equal, encrypted ─▶ a message (UDP GSO)
//	                            the messages of many clients ─▶ one sendmmsg
//
// # Bandwidth
//
// The bandwidth to a client is estimated from the client's feedback (bandwidth.go, package bwe) and divided over its sources
// (allocation.go). Audio always gets its share. Video gets what is left, screens and active speakers first; a source that
// does not fit is paused. The pacer sends video no faster than the path carries (pacer.go). Probes made of padding show whether
// the path carries more (padding.go). A client that sends no feedback gets everything it asks for. A client's ceiling
// is divided in place of a higher estimate (ceiling.go). A publisher is told its ceiling, and held to it (policer.go).
//
//	client ─ transport-wide feedback, REMB ─▶ bandwidth ─ estimate ─▶ division ─ a limit each ─▶ Senders ─▶ demand upstream
//
// # Goroutines
//
//   - worker, one per processor: writes media, retransmissions (nackqueue.go), sender reports, keyframe requests, NACKs and reception
//     feedback (feedback.go) for its share of the clients, through a socket of its own. Ends with Forwarder.Run.
//   - The readers of package transport call Uplink.Receive, which writes a packet to its stream and to all subscribers' queues.
//
// # Limits
//
//   - Packets to a client: Config.EgressPackets wait; the oldest is dropped and counted.
//   - SSRCs: 1024 per client.
//   - Retransmissions to a client: a quarter of the bytes sent.
//   - Replay protection: the newest 512 indices of each SSRC are remembered.
//
// # Timing
//
//   - A new subscriber starts with the packets since the latest keyframe, if these are at most 384 kB and six seconds, sent at about
//     20 Mbit/s. Otherwise it starts with the smallest encoding, which publishers keep sending while the source has any subscriber.
//   - Keyframe requests for lost pictures are sent once per KeyframeInterval on average, those for new subscribers once per
//     KeyframeJoinInterval.
//   - Simulcast without announced sizes waits until each encoding has had a keyframe, so that they can be ranked (ranking.go): half a
//     second if some do not begin, and at most three seconds or 2048 packets.
//   - A client that sends no feedback for three seconds is assumed to never send any.
//   - Packets of clients gather before they are read, and those of other nodes before they are written: for up to 2 ms on an idle
//     node, and up to 5 ms on a busy one (package gather).
//
// # References
//
//   - RTP: RFC 3550 (RTP), RFC 3711 and 7714 (SRTP, GCM), RFC 4585 and 5104 (feedback), RFC 4588 (RTX), RFC 8843 (MID), RFC 8853
//     (simulcast)
//   - Congestion control: draft-holmer-rmcat-transport-wide-cc-extensions-01, draft-alvestrand-rmcat-remb-03
//   - Codecs: RFC 2198 (redundant audio), RFC 7587 (Opus), RFC 7741 (VP8), RFC 6184 (H.264), RFC 7798 (H.265), RTP Payload Format For AV1
package media
