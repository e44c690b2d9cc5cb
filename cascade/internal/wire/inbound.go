package wire

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Inbound is one parsed media, fragment or parity frame. It owns a reference to its packet.
type Inbound struct {
	Header Header
	Packet *rtpstream.Packet // for a fragment not parsed: the half is at the start of its buffer
	Size   int               // RTP bytes in the frame
	At     time.Duration

	Parity   ParityHeader // of a parity symbol, which is at the start of the buffer; Packets is 0 for other frames
	Restored bool         // recovered from parity
}

// ParseInbound makes a packet from a media or fragment frame with a full RTP header.
func ParseInbound(f Frame, pool *rtpstream.Pool, now time.Duration) (Inbound, error) {
	in := Inbound{At: now}
	rtp, err := ParseMedia(f, &in.Header)
	switch {
	case err != nil:
		return Inbound{}, err
	case f.Compressed():
		return Inbound{}, ErrType
	}
	in.Packet, in.Size = pool.GetFor(len(rtp)), len(rtp)
	copy(in.Packet.Buffer(), rtp)
	if in.Header.Total == 0 {
		if err := in.Packet.Parse(in.Size); err != nil {
			in.Packet.Release()
			return Inbound{}, err
		}
	}
	return in, nil
}

// ParseInboundParity makes a packet from a parity frame.
func ParseInboundParity(f Frame, pool *rtpstream.Pool, now time.Duration) (Inbound, error) {
	h, symbol, err := ParseParity(f)
	if err != nil {
		return Inbound{}, err
	}
	in := Inbound{At: now, Parity: h, Packet: pool.GetFor(len(symbol)), Size: len(symbol)}
	copy(in.Packet.Buffer(), symbol)
	return in, nil
}
