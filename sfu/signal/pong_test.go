package signal

import (
	"math"
	"slices"
	"testing"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

// A pong's frame has what the libraries would have written, whatever timestamp a client sends.
func FuzzPong(f *testing.F) {
	for _, v := range []int64{0, 1, 127, 128, 1_800_000_000_000, -1, math.MinInt64, math.MaxInt64} {
		f.Add(v, int64(1_800_000_000_000))
		f.Add(v, v)
	}
	f.Fuzz(func(t *testing.T, theirs, ours int64) {
		for _, msg := range []*livekit.SignalResponse{
			{Message: &livekit.SignalResponse_Pong{Pong: ours}},
			{Message: &livekit.SignalResponse_PongResp{PongResp: &livekit.Pong{LastPingTimestamp: theirs, Timestamp: ours}}},
		} {
			frame, kind := appendPong(nil, msg)
			require.Equal(t, kindOf(msg.ProtoReflect(), responseOneof), kind)
			require.LessOrEqual(t, len(frame), maxPongBytes)
			require.Equal(t, binaryFrame(false, frame[2:], nil)[0], frame)
			var got livekit.SignalResponse
			require.NoError(t, proto.Unmarshal(frame[2:], &got))
			require.True(t, proto.Equal(msg, &got), "%v", &got)
		}
	})
}

func TestOtherMessagesAreNoPongs(t *testing.T) {
	frame, kind := appendPong(nil, leaveRequest(LeaveServerShutdown, ActionReconnect))
	require.Empty(t, frame)
	require.Empty(t, kind)
}

// Whatever counts as a ping, the library decodes to the same.
func FuzzPing(f *testing.F) {
	for _, v := range []int64{0, 1, 128, 1_800_000_000_000, -1} {
		for _, msg := range []*livekit.SignalRequest{
			{Message: &livekit.SignalRequest_Ping{Ping: v}},
			{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: v}}},
			{Message: &livekit.SignalRequest_PingReq{PingReq: &livekit.Ping{Timestamp: v, Rtt: 35}}},
		} {
			b, err := proto.Marshal(msg)
			require.NoError(f, err)
			_, kind := decodePing(b)
			require.NotEmpty(f, kind, "%v", msg)
			for n := range len(b) + 1 {
				f.Add(b[:n])
				f.Add(slices.Concat(b, b[:n]))
			}
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, kind := decodePing(b)
		if kind == "" {
			return
		}
		var want livekit.SignalRequest
		require.NoError(t, proto.Unmarshal(b, &want))
		require.True(t, proto.Equal(&want, got), "%v", got)
		require.Equal(t, kindOf(want.ProtoReflect(), requestOneof), kind)
	})
}
