// Package cascade in detail: why links work the way they do, and what they do not do well yet.
//
// # The way of a packet
//
// Media travels beside QUIC because a QUIC DATAGRAM costs ten times the processor time of a packet sealed under keys of
// the same handshake. QUIC stays as the anchor of identity and keys. Direct media has no congestion window, so each
// link has a rate controller.
//
// The writer's call numbers, protects and seals a packet, and the goroutine that reads it writes to the sinks. A node has
// one such reader for each processor, and each peer has one of them. All links of a reader wait for the slowest sink, so
// sinks only queue. A read is at most 16 runs of 64 KB, about a millisecond (meridian_meshnet_direct_read_seconds).
//
// More lanes would not spread the traffic of two nodes: a link has one sequence of numbers for losses, parity and rate,
// and readers that overtake each other would look like a path that loses packets. So one goroutine decrypts a link's
// packets and puts them in order, which costs the same for each packet. What grows with the audience is the way to the
// sinks, with the sealing for further nodes. A busy link spreads that over all processors, flow by flow.
//
// A batch leaves with the last packet of a frame or with a packet of audio. The rest, and everything on a link with
// more than 1750 frames and audio packets a second, leaves up to a millisecond later. System calls are raw and never
// wait, because a call that Go's scheduler is told of wakes the runtime's monitor on an idle machine. Media takes one
// direct lane while that lane is well, because two lanes would halve the batches and interleave. Repair takes another
// lane.
//
// Headers are short so that their bytes can go to parity. Tags have 12 bytes: NIST SP 800-38D allows that length
// without conditions, and limits how much a key may seal with 8. The receiver proposes which octets of the RTP header
// it knows and the sender uses the latest proposal, so no packet depends on one that may be lost.
//
// A packet that overtook others of its stream waits for them, else browsers answer with needless NACKs. A media frame
// counts the packets of its stream that were left out on purpose right before it, so a gap says whether it is loss.
// Relays add up, and the last hop closes the gap in sequence numbers and picture IDs.
//
// Audio and video are placed by the publisher's sender reports alone, so clocks and jitter of the hops do not part
// them.
//
// # Queues that hold media longer than 60 ms
//
// Base layers wait 150 ms more while video waits for a queue of ours to empty: a dropped one costs a keyframe, four
// times its size, while there is no room for it. What a flow begins with waits for 1 s, because without its first
// packet all of it is useless. A lane with a congestion window holds packets that have their numbers already, so a
// dropped one would be asked for again. A lane that blocks for 20 ms gives them to others.
//
// # Repair
//
// A retransmission over an ocean is late, so links repair ahead of loss. Parity covers a window that slides, because
// the last packets of a block have little parity behind them. A window ends 6 ms before the 60 ms in which a packet is
// to be there, for machines that are a few milliseconds late, and earlier in bursts, so that the rest can be asked for.
//
// The number of symbols follows from the losses on a Gilbert channel with the loss and burst length the peer reports.
// The loss is the mean of ten seconds; in the first second it is 1 %, or what the link to the same node lost last time.
// Symbols differ in length, because few packets are long. 0.6 of them leave with the bytes of packets, since cameras
// coincide in some milliseconds and rest in others; the rest leaves by the clock.
//
// What parity cannot make up for is asked for as soon as that is certain, six times in 10 ms, because only one round
// trip is left. What is still missing is asked for again every 1⅛ round trips until the repair deadline.
//
// One budget pays for all repair. When it runs short these yield, in this order: parity, second copies of
// retransmissions, retransmissions of video, copies of audio, retransmissions of audio. It earns 1 Mbit/s at least,
// because a share of a small call repairs nothing; on a path that was seen full that floor is what media leaves of the
// estimate.
//
// Small links, where the budget earns more than 27 bytes for a hundred of media, have windows of up to 0.8 of the round
// trip: a picture that is repaired after 100 ms still does not stand until a retransmission comes. Audio has up to four
// copies there, each 15 ms behind the one before, because the ear waits less. They take a quarter of the budget at most,
// or audio's share of the media, so that the cameras of several speakers keep their parity. A small link that loses a packet counts
// as a poor one for its first ten seconds. Second copies of video would leave fewer packets later than 60 ms but ten
// times as many later than 150 ms.
//
// Against single losses a link with one call leaves most of that budget: it aims at a higher residual loss than a large link, because it has
// fewer packets to lose. Its window is up to 120 ms, and it sends no copies of audio beside parity.
//
// Reports go on for a second when nothing comes. A node that hears its peer again after 80 ms of silence, and reads in
// the first report that the peer heard nothing either, sends what it sent into the hole again. A flow that moves to
// another node names the packet up to which it has everything, and gets what came since in place of a keyframe.
//
// # Keyframes
//
// Every node watches the gaps of what comes to it and asks for a keyframe only when a gap with the lowest temporal
// layer in it outlasts repair. What was lost before is left to the node that lost it, so a chain of nodes asks once. A
// node that asked for no more than its budget can repair makes the smallest flows whole first; the others get a
// keyframe, which this node asks for itself, and no part of what they miss.
//
// # Rate
//
// Loss alone changes nothing. A queue that stands while less comes out than goes in makes the delivered rate the
// estimate, and the link sends at 0.7 of it until the queue has emptied. A queue that does not empty is another
// sender's, and the estimate then moves as a TCP window does (by the clock beyond 150 ms of round trip, as CUBIC). It
// rises by probes alone, and only while layers are held back. Until a path was seen full nothing is limited below 200
// Mbit/s.
//
// Layers are planned for 0.92 of the estimate, down at once, up a step each 250 ms. The peer is told (FlowLimit) and
// falls back at once. Behind a relay the limit of an earlier hop counts as one's own.
//
// A node that waits for a processor takes that for a queue. So a cut is checked by round trips, and taken back when
// these have not grown by half of the queue. A delay that stays flat while the link sends less is a longer path, and
// becomes the new least, once in ten seconds at most, so that a queue others keep flat cannot raise it step by step.
//
// A bottleneck that appears suddenly fills its queue by a millisecond each millisecond. The first report of it lets
// audio alone pass for two reports at most, a second one that grows is enough for a cut, and video waits here until the
// queue should be down to 20 ms, where audio can overtake it. Larger encodings begin few at a time afterwards,
// as their keyframes fit. A quarter more than audio takes always leaves. Beyond about 100 ms of round trip the p99 of
// ten seconds cannot be held to 100 ms.
//
// A peer whose reports stop is asked for a round trip every 25 ms while there is media. Reports count no more bytes or
// packets than left, a hundred times a second at most; a peer that hides a queue of its own path is not found out.
//
// # Dead links and standby flows
//
// A word on the control stream is no sign that media arrives: a middlebox may let QUIC through and nothing else. Every
// source that crosses an ocean has a standby way on which a flow waits without media, because 300 ms of silence and a
// second signal are too late for media within 500 ms. It starts after 150 ms of silence and waits again a second after
// the last doubt. The old way ends half a second after the first packet by the new one, or after five seconds in which
// the new one is open and silent.
//
// Audio comes twice where a second path costs up to 80 ms of round trip more: no gap is longer than 60 ms then.
//
// # Peers that lie
//
// A peer holds a certificate of the mesh, so what it says is bounded rather than distrusted. Work that a peer causes
// has allowances counted in steps, not in time, so that refusals do not depend on the machine. Flows that ended are
// remembered for five seconds, 16384 at most, because messages that cross the end of a flow are no garbage
// (flow_closed).
//
// A node may pull any source: the mesh CA is the boundary of trust between nodes, rooms are not.
//
// # Old and new releases
//
// test/oldnode_test.go packs and parses version 1 of the wire anew, and strictly. A node that lacks one of its features gets no link.
// scripts/skew runs the last release's binary beside this source, and test/repo keeps the fields of all releases.
//
// # Known limits
//
//   - Where video comes in as many small packets, audio has no copies; whether the budget pays for its symbols should decide. One
//     microphone alone sends too few packets to tell bursts from single losses. Links of 60 Mbit/s have windows of 23 ms.
//   - A link starves beside BBR at 150 ms and beside four CUBIC connections. Where both ends wait 40 ms for a processor they
//     withhold video for minutes; times of arrival taken by the kernel would help.
//   - Upper temporal layers that waited during a bottleneck leave gaps. Keyframes of larger encodings are not counted by their
//     bytes.
//   - Lanes of QUIC DATAGRAMs wait longer in the first second of an overflow, and cost eleven allocations a packet inside
//     quic-go.
//   - Packets on a path that dies are lost: a keyframe is asked for. A detour passes the death of its own link on after 0.5 s. A
//     path dead in one direction is noticed by the side that hears nothing; the other learns it after 3 s. When two of three
//     nodes die at once, the third waits for QUIC and gossip (10 s).
//   - Datagrams full of media of twelve bytes have no allowance of work, and a peer that spends just its allowance may go on.
//   - A receiver that reported at once when the delay grows would save a fifth of the audio that a sudden bottleneck makes late.
//     A delay of others' that stays flat to 3 ms for half a second is taken for a longer path.
//   - A second path for audio that is just within its 80 ms, or has become longer since, leaves gaps of a little more than 60 ms.
//   - A fifth of what is missing is so in the first second, before a path's loss is known.
//   - One processor at a time decrypts the packets of a link, and one at a time seals them.
//   - FuzzReceive lets no time pass between packets.
//   - A paced packet costs many times one that follows another, by waking up and cold caches. Fewer datagrams, of equal sizes,
//     would help; so would sockets that Go's poller does not know (udpbatch.NewQuiet), and packet numbers of 16 bits.
package cascade
