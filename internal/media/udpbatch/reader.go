package udpbatch

import (
	"net/netip"
	"time"
)

// Limits of one read.
const (
	ReadRuns     = 16       // runs per system call
	ReadRunBytes = 64 << 10 // maximum size of a run
)

// Run holds packets from one sender, back to back as combined by the system (UDP GRO): Data in pieces of Segment bytes; the last
// may be shorter. It is valid until the next read.
type Run struct {
	From    netip.AddrPort // IPv4 addresses have their 4-byte form
	Data    []byte
	Segment int    // bytes, at least 1
	Control []byte // ancillary data of the first packet
	Flags   int    // as returned by recvmsg(2)

	At   netip.Addr // the destination address; zero unless enabled by Reader.Locate
	Came time.Time  // when the system received the first packet, by its wall clock; zero unless enabled by Reader.Stamp
}

// Next removes and returns the first packet. It returns nil at the end, and skips empty packets.
func (r *Run) Next() []byte {
	n := min(r.Segment, len(r.Data))
	if n == 0 {
		return nil
	}
	p := r.Data[:n:n]
	r.Data = r.Data[n:]
	return p
}
