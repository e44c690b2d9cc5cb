package signal

import (
	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file builds the frames of pongs, which are nearly all that a client in a call is sent. They come so rarely that the code of the libraries
// for Protobuf and WebSocket has left the cache, and running it would cost as much as the system call.

// maxPongBytes is the size of the longest frame: its header, a tag and a length, and two fields.
const maxPongBytes = 2 + 3 + 2*11

// appendPong appends the frame of a pong, and returns its kind. For other messages the kind is empty.
func appendPong(b []byte, msg *livekit.SignalResponse) (frame []byte, kind protoreflect.Name) {
	const pong, pongResp, lastPingTimestamp, timestamp = 18, 20, 1, 2 // field numbers
	start := len(b)
	b = append(b, finalBinary, 0)
	switch m := msg.GetMessage().(type) {
	case *livekit.SignalResponse_Pong:
		frame, kind = appendInt(b, pong, m.Pong), "pong"
	case *livekit.SignalResponse_PongResp:
		var memory [maxPongBytes]byte
		fields := appendInt(appendInt(memory[:0], lastPingTimestamp, m.PongResp.GetLastPingTimestamp()), timestamp, m.PongResp.GetTimestamp())
		frame, kind = protowire.AppendBytes(protowire.AppendTag(b, pongResp, protowire.BytesType), fields), "pong_resp"
	default:
		return b[:start], ""
	}
	frame[start+1] = byte(len(frame) - start - 2) // #nosec G115 -- below maxPongBytes
	return frame, kind
}

func appendInt(b []byte, field protowire.Number, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(v)) // #nosec G115 -- the encoding of int64
}
