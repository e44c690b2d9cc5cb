package calls

import (
	"encoding/binary"
	"slices"
	"time"
	"uuid"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Calls keep the time of the mesh, not that of the machine. The end of a ring goes to phones and push services, and what a device has read is compared
// with the times of other nodes' events. So one wrong clock would silence rings and lose missed calls.

// Now returns the time as calls keep it.
func (s *Service) Now() time.Time { return s.clock.Now() }

// maxDraws limits the IDs that are drawn for one call.
const maxDraws = 32

// newIDLocked returns the ID of a call that starts now: a UUID of version 7, by whose time history is sorted. The 12 bits after the version count
// the calls of one millisecond (RFC 9562 §5.7, §6.2).
//
// The primary of the ID keeps a copy. It prefers an ID whose primary is among some nodes that get the call anyway,
// which saves one recipient.
func (dl *dialer) newIDLocked(readers []mesh.NodeID) string {
	stamp := uint64(dl.clock.Now().UnixMilli()) << 12 // #nosec G115 -- after 1970
	if stamp>>12 == dl.lastStamp>>12 {
		stamp = dl.lastStamp + 1
	}
	dl.lastStamp = stamp
	for draws := 1; ; draws++ {
		id := uuid.NewV4()
		binary.BigEndian.PutUint64(id[:], stamp>>12<<16|7<<12|stamp&0xfff)
		if text := id.String(); draws == maxDraws || slices.Contains(readers, dl.cluster.Homes(text, 1)[0]) {
			return text
		}
	}
}

// versionOf returns the version of a UUID (RFC 9562 §4.2).
func versionOf(id uuid.UUID) byte { return id[6] >> 4 }

// timeOf returns the time in a UUID of version 7.
func timeOf(id uuid.UUID) time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]) >> 16))
}
