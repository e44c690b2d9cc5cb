package udpbatch

import (
	"errors"
	"net/netip"
)

// Limits of a message and of a system call.
const (
	MaxSegments = 64     // packets per message
	MaxBytes    = 65_000 // bytes per message, which the kernel treats as one datagram until it is segmented
	MaxMessages = 64     // messages per sendmmsg
)

// ErrFull reports that the socket's send buffer, or the interface's queue, is full.
var ErrFull = errors.New("socket buffer full")

// Message holds packets to one destination: Data in pieces of Segment bytes; the last may be shorter.
type Message struct {
	To      netip.AddrPort
	From    netip.Addr // source address; if invalid, the system selects it
	Data    []byte
	Segment int // bytes; 0 means all of Data
}

// Packets returns the number of packets in the message.
func (m *Message) Packets() int { return packets(len(m.Data), m.segment()) }

func (m *Message) segment() int {
	if m.Segment <= 0 {
		return max(len(m.Data), 1)
	}
	return m.Segment
}

func packets(bytes, segment int) int { return max((bytes+segment-1)/segment, 1) }
