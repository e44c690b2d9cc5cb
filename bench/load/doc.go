// Package load puts publishers and subscribers on a running mesh, or on any server that supports LiveKit client SDKs, and measures
// what the subscribers receive and what it costs the server.
//
//	Run ─┬─▶ publisher ─ signalling (WebSocket) ─▶ server(s)
//	     │      └─ frames, stamped with their time ═SRTP═▶  │ forwards
//	     └─▶ subscriber ─ signalling ─▶                     ▼
//	            sockets ─epoll, GRO─▶ reader ─▶ streams: loss, bitrate, freezes by the clear RTP header
//	                                   └─ every 32nd packet ─▶ Pion ─ decrypts ─▶ stamp: delay
//
// The goal is to load a server to its limit from a single other core, so subscribers do very little per packet. One thread reads
// all their sockets, up to 64 kB per system call, and evaluates RTP headers, which SRTP leaves unencrypted. Pion handles ICE, DTLS
// and peer connections. It decrypts a sample of the packets for the delay, and all packets until a subscriber has its first
// complete keyframe, or the next one after a packet was lost for good.
//
// Publishers send a few clips of real VP8 (simulcast, three temporal layers) and Opus (clips/, make clips). They are packetized
// once and padded to the desired rate in places that decoders ignore, so that a browser in the same room can play them.
//
// Subscribers respond like browsers: they request missing packets until these arrive, send feedback on arrival times (transport-cc)
// or an estimate of their bandwidth (REMB), as offered by the server, and request the picture sizes of their layout.
//
// # Entry points
//
//   - Scenario: the load; Validate returns what is wrong with it.
//   - Run: runs a scenario, reports progress, returns a Result. Its Bill can be compared with the usage that a mesh has counted.
//   - Listen: one client that only signals. ReadUsage: processor time and memory of servers.
//   - WriteTable: Results as Markdown. Results themselves are JSON.
//
// # Goroutines
//
// Run owns: the reader (one thread for all subscribers' sockets); for each client a signalling reader, a pinger and Pion's; for
// each publisher one sender per source and one reader of feedback per encoding; for each subscriber one per received source, which
// reads the sample, and one that reads from TURN if it is relayed. All end before Run returns.
//
// # Units and limits
//
// Shares are between 0 and 1, times in JSON are milliseconds, and rates are bits per second of RTP including the SRTP tag. Delay is
// the time from the publisher's write to the subscriber's read, which happen in the same process and so use the same clock. At most
// 10,000 clients at once. Reading without a goroutine per socket needs Linux; elsewhere each socket has one.
//
// # References
//
// RFC 3550 (RTP), RFC 7741 (VP8 payload), RFC 7587 (Opus), RFC 8853 (simulcast), RFC 6464 (audio level), RFC 6716 (Opus), RFC 4585
// (NACK), udp(7) (UDP_GRO).
package load
