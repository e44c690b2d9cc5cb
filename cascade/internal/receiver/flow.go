package receiver

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Flow takes the packets of one source that arrive on a link. Its methods never block.
type Flow interface {
	IsAudio() bool
	// Stream returns the stream of an encoding, or nil.
	Stream(encoding uint8) *rtpstream.Stream
	// Write takes the next packet of a stream. lossy is set if the link lost a packet before it, which repair may still
	// bring within a time.
	Write(s *rtpstream.Stream, p *rtpstream.Packet, lossy bool, repair time.Duration)
}
