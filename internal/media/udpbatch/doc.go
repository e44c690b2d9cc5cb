// Package udpbatch sends and receives many UDP packets, to and from many addresses, with few system calls. On Linux it uses
// sendmmsg, recvmmsg and, if the kernel and the interface support them, offloads (UDP GSO, GRO). On other systems it handles
// packets one by one.
//
//	[]Message ─▶ Writer ─ sendmmsg ─▶ socket        Message: packets of one size to one destination, back to back in memory;
//	                                                the last may be shorter
//	socket ─ recvmmsg ─▶ Reader ─▶ Run              the same, from one sender
//	   └ Quiet: causes no wake-ups                  readers poll, and wait only if nothing arrives; sending causes no wake-ups either
//
// # Entry points
//
//   - [NewWriter] on a socket, which may have other users; [Writer.Write].
//   - [NewReader] on a socket that has no other reader; [Reader.Read], or [Reader.Await] and [Reader.Take]; [Reader.Run].
//   - [NewPlainWriter] and [NewPlainReader] do the same packet by packet, on any packet connection.
//   - [NewPause] for the time in which packets accumulate.
//   - [Listen] opens sockets that share an address. [NewQuiet] opens sockets that are read and written instead of those.
//   - [Spread] adds sockets for reading and writing to one that is open already.
//
// # Goroutines
//
// None. A Reader is owned by one goroutine. Calls of one Writer are serialized, as are all writes to a socket in Go. Goroutines
// that send in parallel need one socket of a group each.
//
// # Units and limits
//
// A message holds at most [MaxSegments] packets and [MaxBytes]. Any number of messages can be written at once; they are sent in
// groups of [MaxMessages]. A read returns at most [ReadRuns] runs of [ReadRunBytes]. Reading and writing do not allocate.
//
// # References
//
// sendmmsg(2), recvmmsg(2), epoll(7), socket(7) SO_REUSEPORT and SO_ATTACH_REUSEPORT_CBPF, udp(7) UDP_SEGMENT and UDP_GRO, ip(7)
// IP_PKTINFO, RFC 3542 (IPV6_PKTINFO).
package udpbatch
