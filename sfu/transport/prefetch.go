package transport

import (
	"encoding/binary"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// ReportsKey is the key of RTCP in Conn.WorkingSets. The key of RTP is its SSRC.
const ReportsKey = 0

// workingSetKey returns the key of a packet in Conn.WorkingSets.
func workingSetKey(packet []byte) uint32 {
	if len(packet) < 12 || packet[1] >= 192 && packet[1] <= 223 { // RFC 5761 §4
		return ReportsKey
	}
	return binary.BigEndian.Uint32(packet[8:])
}

// workingSets finds the memory that each of a batch of runs will touch. Each loop loads what the next one reads, so that the batch
// waits for memory a few times, not each run.
func (s *Socket) workingSets(runs []udpbatch.Run) (sets [udpbatch.ReadRuns]prefetch.List) {
	var conns [udpbatch.ReadRuns]*Conn
	for i := range runs {
		s.byClient.prefetchPlace(addressPair{runs[i].At, runs[i].From})
	}
	for i := range runs {
		s.byClient.prefetch(addressPair{runs[i].At, runs[i].From})
	}
	for i := range runs {
		conns[i] = s.byClient.get(addressPair{runs[i].At, runs[i].From}).to
		prefetch.Of(conns[i]).Fetch()
	}
	for _, c := range conns[:len(runs)] {
		if c != nil {
			c.WorkingSets.Fetch()
			c.receiverMemory.Fetch()
		}
	}
	for i, c := range conns[:len(runs)] {
		if c != nil {
			sets[i] = c.WorkingSets.Get(workingSetKey(runs[i].Data))
			prefetch.Slice(sets[i]).Fetch()
		}
	}
	return sets
}
