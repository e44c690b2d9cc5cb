// Package cascade sends sources from node to node.
//
// A link connects two nodes. It has a control stream (protobuf, service "cascade" on meshnet's control connection) and
// several media connections, the lanes, which carry datagrams in both directions. A flow brings one source over a link.
// It exists while the source has subscribers on the far side, and there is one flow for all of them.
//
//	origin                                                                        pulling node
//	Source ─▶ outFlow ─▶ scheduler ─▶ datagram ═══ direct lane ═══▶ Receiver ─▶ inFlow ─▶ Source
//	   ▲      (a Sink)   (classes,    (gathered,                    (losses, order)              │
//	   │                  deadlines)   flushed)                          │                       │
//	   │                     └── retransmissions ◀──────── NACK ◀────────┘                       │
//	   └────────────────── demand and keyframe requests, on the control stream ◀─────────────────┘
//
// A direct lane (meshnet.Direct) needs no goroutines of its own. Packets are sent by the goroutine that writes them,
// and delivered by the goroutine that reads the peer's packets, or on a busy link by one writer for each processor. A
// lane with QUIC datagrams has a queue and a send loop on one side, a receive loop and a queue on the other.
//
// RTP packets arrive unchanged. On the way they have a link header (internal/wire), and their RTP header may be
// compressed (wire.Context). Losses on a link are repaired on that link. A packet that has overtaken others of its
// stream on another lane waits a few milliseconds for them (internal/receiver), but no packet waits for a repair. After
// an outage, the lost packets are sent again at once (outage.go).
//
// The rate of a link follows the reports of the peer (internal/rate). The layers of all flows are chosen so that they
// fit the estimated rate (internal/layers). If the congestion windows of the lanes allow less, they set the estimate. A
// cut is undone if round trips show that there is no queue on the path. Temporal layers can be dropped and added at any
// frame. Spatial layers end at a frame and start with a keyframe (rtpstream.LayerGate).
//
// # Entry points
//
//   - Cascade.Remote: a source of another node as an rtpstream.Source of this one. It is pulled on demand, from its origin
//     or from a node that relays it. RemoteSource.PullFrom changes that node without a gap. RemoteSource.Standby names a
//     second node, for standby or for all packets twice.
//   - Deps.Local, Deps.Relay: the sources that other nodes can pull from this one.
//   - Cascade.Keep, Alive, Answers, WatchLinks, Links, Legs: the links, their state, and what other nodes report about theirs.
//   - Over: the network, made from a meshnet.Network.
//
// # Goroutines
//
// All goroutines end with Run.
//
//   - For the cascade: linkWatchers.run and sender.Flusher.Run.
//   - For each node that is kept or pulled from: peer.run, which opens the link and drives the incoming flows.
//   - For each link: run, readControl, writeControl, tick (probes, NACKs, liveness, sender reports) and Receiver.Run
//     (packets that were queued or held); while it is busy, the writers of its Receiver.
//   - For each lane: dialLane on the node with the lower ID. With QUIC datagrams a send loop, the only caller of
//     SendDatagram, and a receive loop. A direct lane has one that waits for its end.
//
// A link ends with its control stream. Its lanes end with it, and are dialled again while it lasts.
//
// Locks, of which those of Receiver and Sender are in internal/receiver and internal/sender: Receiver.deliverMu and
// remote.writeMu are held while sinks are called, which never block. Receiver.mu is taken inside deliverMu. Sinks take
// their own locks, among them flowReplay.mu and, inside it, Sender.mu. Sender.mu is held around the locks of streams
// and their caches, and remote.limitMu around Cascade.mu. No other lock is taken inside another. In particular,
// servedFlows.flowMu, laneSet.laneMu, Sender.mu and Receiver.mu are never held together. A packet takes locks of
// its link, its source and its subscribers, and none of the whole node (BenchmarkLocks in cascade/test).
//
// # Liveness
//
// Both sides send probes every 100 ms, on up to eight lanes. After a silence of 150 ms a link is in doubt, and standby
// flows start. After 300 ms it is suspected: more probes are sent, and a ping on the control stream. The link is down
// if these are not answered within a round trip (at least 100 ms) and the control stream is silent too, or within two
// round trips. One other link must still be heard, if there is any: a node that hears none has lost its own network.
// The link is up again after two answers and a message on the control stream, or after answers for a second.
//
// # Units and limits
//
// Times are monotonic durations since New.
//
// A link can send the packets of the last second again, 16,384 at most. It holds 4096 of them; the others are in the
// caches of their streams (internal/sender). All repair shares one budget (fec.Budget): 27 bytes for each 100 bytes
// of media, or 1 Mbit/s if that is more and the path has room. What a second earns can be saved up, 16 to 160 kB.
//
// A link has Config.MaxLanes lanes, 128 at most, and Config.MaxFlows flows in each direction. A source crosses eight
// links at most. 64 halves of oversized packets wait for the other half. An encoding of a flow has four header contexts
// and gets at most one more per second. A flow starts with up to 128 kB of the packets since the latest keyframe. At
// most 250 packets of a stream are withheld in a row.
//
// Invalid frames are counted and ignored, up to Config.GarbageLimit per second. Beyond that, or after a control message
// that no honest node sends, the link is closed, and the peer is refused for five seconds.
//
// No queue delays live media by more than 60 ms (queues_test.go of internal/sender and internal/receiver list all
// queues). In front of the lanes the limits are Config.QueueDelay and AudioQueueDelay, also for retransmissions. Behind
// lanes with QUIC datagrams packets wait up to 60 ms, to restore the order 15 ms (audio 5 ms), and to share a datagram
// 1 ms. There are exceptions, for the reasons in doc_design.go. Base layers wait up to 210 ms while a queue of this
// link drains. Packets since the latest keyframe wait up to 1 s for a peer that starts an encoding. On a lane with a
// congestion window up to 8 packets wait, or 3 if there are more than 4 lanes, and 4 inside the connection.
//
// # References
//
// RFC 9221 (QUIC datagrams), draft-ietf-avtcore-rtp-over-quic (flow IDs), RFC 6865 (Reed–Solomon codes), RFC 4585
// §6.2.1 (NACK), RFC 3550 §6.4.1 (sender reports), RFC 5795 (the idea of header contexts, not its profiles, which
// depend on earlier packets), RFC 7667 §3.7 (selective forwarding).
package cascade
