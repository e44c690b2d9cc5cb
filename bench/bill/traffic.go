package bill

import "encoding/binary"

// Bytes are the bytes of IP packets that have left the servers, by purpose.
type Bytes struct {
	Video          float64 `json:"video"`
	Audio          float64 `json:"audio"`
	Redundancy     float64 `json:"redundancy"` // copies of audio (RED)
	Retransmission float64 `json:"retransmission"`
	Probing        float64 `json:"probing"`
	RTCP           float64 `json:"rtcp"`
	Signalling     float64 `json:"signalling"` // TCP, ICE, DTLS and data channels
	Regions        float64 `json:"between_regions"`
}

func (b *Bytes) fields() []*float64 {
	return []*float64{&b.Video, &b.Audio, &b.Redundancy, &b.Retransmission, &b.Probing, &b.RTCP, &b.Signalling, &b.Regions}
}

// Total returns the sum of all purposes.
func (b *Bytes) Total() (sum float64) {
	for _, f := range b.fields() {
		sum += *f
	}
	return sum
}

// traffic counts packets. Those of RTP wait in streams until the kinds of their SSRCs are known.
type traffic struct {
	Bytes
	streams map[stream]float64
}

type stream struct {
	ssrc   uint32
	padded bool
}

// toClient counts an IPv4 packet. It tells the protocols on a UDP port apart as in RFC 7983 and RFC 5761.
func (t *traffic) toClient(ip []byte) {
	const udp, udpHeader, rtpHeader = 17, 8, 12
	size, payload := float64(len(ip)), ip[min(int(ip[0]&15)*4+udpHeader, len(ip)):]
	switch {
	case ip[9] != udp || len(payload) < rtpHeader || payload[0]>>6 != 2:
		t.Signalling += size
	case payload[1] >= 192 && payload[1] <= 223:
		t.RTCP += size
	default:
		t.streams[stream{binary.BigEndian.Uint32(payload[8:]), payload[0]&0x20 != 0}] += size
	}
}

// byPurpose returns all that was counted. An SSRC without a kind is that of an RTX stream.
func (t *traffic) byPurpose(kinds map[uint32]string, redundant float64) Bytes {
	b := t.Bytes
	for s, size := range t.streams {
		switch {
		case kinds[s.ssrc] == "video":
			b.Video += size
		case kinds[s.ssrc] == "audio":
			b.Audio += size
		case s.padded:
			b.Probing += size
		default:
			b.Retransmission += size
		}
	}
	b.Redundancy = min(redundant, b.Audio)
	b.Audio -= b.Redundancy
	return b
}
