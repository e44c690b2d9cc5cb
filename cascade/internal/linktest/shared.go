package linktest

import (
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// Room is the room in which tests take place.
const Room = mesh.RoomName("standup")

// Quiet returns a log that nobody reads.
func Quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// Hello returns the first message on a control stream.
func Hello(version, minVersion, lanes uint32, instance uint64) *cascadepb.LinkMessage {
	return &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_Hello{Hello: &cascadepb.Hello{
		Version: version, MinVersion: minVersion, Session: 7, Instance: instance, Lanes: lanes, Features: wire.Features,
	}}}
}

// Counter counts packets.
type Counter struct{ N atomic.Uint64 }

// WritePacket implements rtpstream.Sink.
func (s *Counter) WritePacket(*rtpstream.Packet) { s.N.Add(1) }
