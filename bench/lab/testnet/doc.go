// Package testnet emulates wide-area networks: delay, jitter, random and bursty loss, limited or traced bandwidth, blocked paths and
// partitions. Tests run whole meshes over it in memory, and `meridian dev --delay` uses it between real processes.
//
//	             ┌─ shaper.go ─────────────┐
//	WriteTo ───▶ │ Link: lost? queue full? │ ──▶ scheduler (Timeline: heap by due time) ──▶ deliver
//	             │ when does it arrive?    │
//	             └─────────────────────────┘
//	DelayConn: deliver = WriteTo of the wrapped net.PacketConn        (real sockets, one-way, outgoing only)
//	Switch:    deliver = inbox of the Endpoint with that address      (in memory, one Link per direction and host pair)
//
// Package bench/wan uses the same Shaper and Timeline between network namespaces, for programs that are not aware of it.
//
// # Entry points
//
// NewDelayConn wraps a socket; Set, Block and Heal change the treatment of packets to one destination at run time. NewSwitch
// creates a network; Listen adds an endpoint; Set, SetDefault, Block, Partition and Heal change the network at run time. Stats
// counts all packets, LinkStats those of one direction. Switch.Host returns a machine with TCP as well, on which a whole node runs.
// Switch.SetNAT puts it behind a 1:1 NAT. Host.Crash and Host.Pause do to its sockets what SIGKILL and SIGSTOP do.
//
// # Goroutines
//
// One scheduler per DelayConn and per Switch. It waits for the next packet that is due, and ends with Close. It only waits on
// channels and timers, so both work inside a testing/synctest bubble (a DelayConn only if the wrapped connection does).
//
// # Units and limits
//
// Loss is a fraction from 0 to 1 and is applied before the queue. Rate is in bits per second of UDP payload. Its queue drops new
// packets (tail drop) if it is full by time or by bytes. A DelayConn or Switch holds at most MaxInFlight packets, and an Endpoint
// queues InboxPackets; further packets are dropped and counted. A Switch is exact. A DelayConn sends on ticks of 0.5 ms, so that
// many packets share one timer. Its packets are late by up to one tick, never early, and in real time additionally by the
// resolution of Go's timers (1 ms on Linux).
//
// Packets in one direction keep their order unless Link.Reorder is set: jitter never lets a packet arrive before its predecessor. A
// changed Link applies to packets sent afterwards, a Block also to those in flight. The same seed and sequence of packets produce
// the same losses and delays.
//
// The processor time of a DelayConn is small compared to that of a packet's path over loopback. Measure it with go test -run -
// -bench Paced -benchtime 3000x ./bench/lab/testnet.
//
// # References
//
// Gilbert–Elliott loss: G. Haßlinger, O. Hohlfeld, "The Gilbert-Elliott Model for Packet Loss in Real Time Services on the
// Internet", MMB 2008; RFC 6534 §4 (loss episodes).
package testnet
