package handover

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/handoverpb"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// maxIndex is above all SRTP indices (RFC 3711 §3.3.1).
const maxIndex = 1 << 48

// fingerprint is the syntax of RFC 8122 §5.
var fingerprint = regexp.MustCompile(`^[A-Za-z0-9-]{1,16} [0-9A-Fa-f:]{2,200}$`)

func encodeConnection(c *Connection) *pb.Connection {
	m := &pb.Connection{Fingerprint: c.Fingerprint, Keys: &pb.Keys{
		SrtpProfile: uint32(c.Keys.Profile), Srtp: c.Keys.SRTP, Records: c.Keys.Records, Moves: c.Keys.Moves + 1,
	}}
	for _, x := range c.Incoming {
		// A client may have written anything into the names; the new node also finds the source by its SSRC.
		m.Incoming = append(m.Incoming, &pb.Incoming{Ssrc: x.SSRC, Index: x.Index, Mid: strings.ToValidUTF8(x.MID, ""), Rid: strings.ToValidUTF8(x.RID, "")})
	}
	for _, x := range c.Outgoing {
		m.Outgoing = append(m.Outgoing, &pb.Outgoing{Source: string(x.Source), Ssrc: x.SSRC, RtxSsrc: x.RTXSSRC, Encoding: uint32(x.Encoding + 1)}) // #nosec G115 -- −1 at least
	}
	return m
}

func decodeConnection(m *pb.Connection) (Connection, error) {
	k := m.GetKeys()
	c := Connection{Fingerprint: m.GetFingerprint(), Keys: Keys{
		Profile: srtp.Profile(min(k.GetSrtpProfile(), 255)), SRTP: k.GetSrtp(), Records: k.GetRecords(), Moves: k.GetMoves(), // #nosec G115 -- limited
	}}
	valid := fingerprint.MatchString(c.Fingerprint) && c.Keys.Moves > 0
	for _, x := range m.GetIncoming() {
		valid = valid && x.GetIndex() < maxIndex
		c.Incoming = append(c.Incoming, media.Incoming{SSRC: x.GetSsrc(), Index: x.GetIndex(), MID: x.GetMid(), RID: x.GetRid()})
	}
	seen := map[uint32]bool{0: true}
	for _, x := range m.GetOutgoing() {
		valid = valid && !seen[x.GetSsrc()] && x.GetEncoding() <= rtpstream.MaxEncodings
		seen[x.GetSsrc()] = true
		valid = valid && (x.GetRtxSsrc() == 0 || !seen[x.GetRtxSsrc()])
		seen[x.GetRtxSsrc()] = true
		c.Outgoing = append(c.Outgoing, media.Outgoing{Source: mesh.SourceID(x.GetSource()), SSRC: x.GetSsrc(), RTXSSRC: x.GetRtxSsrc(), Encoding: int(x.GetEncoding()) - 1})
	}
	if !valid {
		return c, errors.New("malformed connection")
	}
	return c, c.Keys.check()
}

func encodeRelease(r media.Release) *pb.Release {
	m := &pb.Release{RtcpIndex: r.RTCPIndex, UsedSsrcs: r.UsedSSRCs}
	for _, p := range r.Positions {
		m.Positions = append(m.Positions, &pb.Position{
			Sequence: p.ExtSeq, Started: p.Started, Timestamp: p.Timestamp, Captured: p.Captured, Offset: p.Offset, AgeMicroseconds: p.Age.Microseconds(),
			Picture: uint32(p.Picture), Tl0: uint32(p.TL0), KeyIndex: uint32(p.KeyIndex), RtxIndex: p.RTXIndex, Packets: p.Packets, Octets: p.Octets,
		})
	}
	return m
}

// decodeRelease decodes the release of so many streams.
func decodeRelease(m *pb.Release, streams int) (media.Release, error) {
	r := media.Release{RTCPIndex: m.GetRtcpIndex(), UsedSSRCs: m.GetUsedSsrcs()}
	valid := len(m.GetPositions()) == streams
	for _, p := range m.GetPositions() {
		sequence := p.GetSequence()
		valid = valid && (sequence == 0 && !p.GetStarted() || sequence >= 1<<16 && sequence < maxIndex) && p.GetRtxIndex() < maxIndex
		r.Positions = append(r.Positions, media.Position{RTXIndex: p.GetRtxIndex(), Packets: p.GetPackets(), Octets: p.GetOctets(), Position: rtpstream.Position{
			ExtSeq: sequence, Started: p.GetStarted(), Timestamp: p.GetTimestamp(), Captured: p.GetCaptured(), Offset: p.GetOffset(),
			Age:     time.Duration(p.GetAgeMicroseconds()) * time.Microsecond,
			Picture: uint16(p.GetPicture()), TL0: uint8(p.GetTl0()), KeyIndex: uint8(p.GetKeyIndex()), // #nosec G115 -- counters that wrap
		}})
	}
	if !valid {
		return r, errors.New("malformed release")
	}
	return r, nil
}
