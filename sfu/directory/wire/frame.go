package wire

import (
	"encoding/binary"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// Encode returns a frame as it is written to a stream: its length in four bytes, then the message.
//
// Deprecated: directories send their frames on feeds of the cluster.
func Encode(f *pb.Frame) ([]byte, error) {
	f.Version = Version
	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, 4, 256), f)
	if err != nil {
		return nil, err
	}
	if len(b)-4 > MaxFrameBytes {
		return nil, meshnet.ErrMessageTooLarge
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b, nil
}

// Greet sends this node's hello and returns the incarnation in the peer's.
//
// Deprecated: the cluster tells of restarts.
func Greet(s io.ReadWriter, own uint64) (uint64, error) {
	if err := SayHello(s, own); err != nil {
		return 0, err
	}
	return HearHello(s)
}

// SayHello sends the first frame of a stream.
//
// Deprecated: as Greet.
func SayHello(s io.Writer, own uint64) error {
	return meshnet.WriteMessage(s, &pb.Frame{Version: Version, Body: &pb.Frame_Hello{Hello: &pb.Hello{Incarnation: own}}})
}

// HearHello returns the incarnation in the first frame of a peer.
//
// Deprecated: as Greet.
func HearHello(s io.Reader) (uint64, error) {
	var f pb.Frame
	if err := meshnet.ReadMessage(s, 1024, &f); err != nil {
		return 0, err
	}
	if f.GetVersion() < Version || f.GetHello() == nil {
		return 0, ErrFrame
	}
	return f.GetHello().GetIncarnation(), nil
}
