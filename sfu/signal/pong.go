package signal

import (
	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file decodes pings and builds the frames of pongs, which are nearly all the signalling of a client in a call. They come so rarely that the
// code of the libraries for Protobuf and WebSocket has left the cache, and running it would cost as much as the system call.

// decodePing decodes a ping in the form in which SDKs send it, and returns its kind. For anything else the kind is empty.
func decodePing(b []byte) (req *livekit.SignalRequest, kind protoreflect.Name) {
	const ping, pingReq, timestamp, rtt = 14, 16, 1, 2 // field numbers
	if v, rest := cutInt(b, ping); len(b) > 0 && len(rest) == 0 {
		return &livekit.SignalRequest{Message: &livekit.SignalRequest_Ping{Ping: v}}, "ping"
	}
	field, typ, n := protowire.ConsumeTag(b)
	if field != pingReq || typ != protowire.BytesType {
		return nil, ""
	}
	fields, m := protowire.ConsumeBytes(b[n:])
	p := new(livekit.Ping)
	p.Timestamp, fields = cutInt(fields, timestamp)
	p.Rtt, fields = cutInt(fields, rtt)
	if n+m != len(b) || len(fields) > 0 {
		return nil, ""
	}
	return &livekit.SignalRequest{Message: &livekit.SignalRequest_PingReq{PingReq: p}}, "ping_req"
}

// cutInt returns the value of a field at the beginning of b and what follows it, or 0 and b.
func cutInt(b []byte, field protowire.Number) (v int64, rest []byte) {
	if got, typ, n := protowire.ConsumeTag(b); got == field && typ == protowire.VarintType {
		if v, m := protowire.ConsumeVarint(b[n:]); m > 0 {
			return int64(v), b[n+m:] // #nosec G115 -- the encoding of int64
		}
	}
	return 0, b
}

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
