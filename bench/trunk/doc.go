// Package trunk measures what a link between two nodes delivers over an emulated long path, compared with a plain QUIC connection
// and plain UDP over the same path.
//
//	RunAll ─────starts──▶ sender process             path emulator          receiver process
//	   │ watchdog         workload ─▶ contestant ═══▶ (testnet.Shaper: ═══▶ contestant ─▶ meter
//	   │                      ▲       (cascade,        delay, loss, rate;
//	   │                      │        quic, udp)      counts)   │ both directions
//	   │                      └────── wake-up: packets are due ──┘
//	   └◀── one report of each process: packets, delays, bytes on the wire, processor time
//
// A cell is a set of path conditions and a media rate. Its contestants run one after the other with the same seed, so all get the
// same packets. Every packet carries its stream, its counter and its send time on the monotonic clock, which all processes of a
// machine share. The receiver counts each packet that arrives once. Sender, receiver and path emulator are separate processes with
// real sockets, so processor times are separate and no process waits for another's garbage collector. Each node is bound to one
// processor and runs goroutines on one thread at a time.
//
// # Entry points
//
//   - New, Matrix and Bench.RunAll.
//   - Node: the node processes; a program with this package calls it when it is started by Config.Command.
//   - StartLive: Meridian's link alone, between processes that the caller places; bench/fairness uses it.
//   - WriteTable, WriteFigure: results as Markdown and as SVG. Results themselves are JSON, where the path emulator is called ocean.
//
// # Goroutines
//
// Run owns a goroutine per process, which reads its messages, and those of a machine.Watchdog, one per processor. All end before Run returns.
// Node owns the contestant's: for UDP and QUIC a receive loop, for QUIC a send loop, for Meridian those of meshnet and cascade. The
// path emulator is one goroutine with its own thread.
//
// # Units and limits
//
// Rates are 50 kbit/s to 200 Mbit/s of RTP packets, headers included; wire bytes are UDP payload. Losses and overheads are shares.
// Packets leave the sender and the path emulator in steps of 0.5 ms. The warm-up is not counted. Traffic continues after the
// counted time so that its last packets can be repaired like all others.
//
// # Accuracy
//
// The measured processes run no timers of the harness, because on a virtual machine setting a timer may involve the host, which
// costs more processor time than several packets. The path emulator knows the schedule, makes a pass every half millisecond and
// wakes the sender by a pipe. Packets do not wake the emulator, since that would cost the sender processor time. Delays start at the
// kernel's time stamp, so a late pass delays only packets that are already due. Bytes are counted between marks sent in order with
// the traffic, so UDP's overhead is exactly 0. The harness' own cost, for schedule, building and counting, is measured without a
// contestant and subtracted.
//
// # Cost of a packet
//
// On the machine of docs/planning/performance.md, single packets that leave on schedule cost both nodes together 35 µs each over
// Meridian's link, 70 µs as QUIC datagrams, and 29 µs over plain UDP (meridian bench trunk --bare --rate 20M --duration 20s).
// Most of that is the cost of waking up. The target of 6 µs is met only by continuous packets: see BenchmarkTrunk in cascade/test.
//
// # References
//
// RFC 9221 (QUIC datagrams), RFC 7741 (VP8 payload), RFC 7587 (Opus payload), RFC 6534 (loss episodes).
package trunk
