package signal

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

func rpcResponse(t testing.TB, r *livekit.RpcResponse) []byte {
	b, err := proto.Marshal(&livekit.DataPacket{Value: &livekit.DataPacket_RpcResponse{RpcResponse: r}})
	require.NoError(t, err)
	return b
}

func TestParseRPCAnswer(t *testing.T) {
	a, ok := ParseRPCAnswer(rpcResponse(t, &livekit.RpcResponse{RequestId: "1", Value: &livekit.RpcResponse_Payload{Payload: "hi"}}))
	require.True(t, ok)
	require.Equal(t, RPCAnswer{ID: "1", Payload: "hi"}, a)
	a, ok = ParseRPCAnswer(rpcResponse(t, &livekit.RpcResponse{RequestId: "1", Value: &livekit.RpcResponse_Error{Error: &livekit.RpcError{Code: 7, Message: "no", Data: "why"}}}))
	require.True(t, ok)
	require.Equal(t, &RPCError{7, "no: why"}, a.Err)
	request, err := RPCRequest("1", "greet", "", time.Second)
	require.NoError(t, err)
	_, ok = ParseRPCAnswer(request)
	require.False(t, ok, "a client's own call to another client")
}

func FuzzParseRPCAnswer(f *testing.F) {
	f.Add(rpcResponse(f, &livekit.RpcResponse{RequestId: "1", Value: &livekit.RpcResponse_Payload{Payload: "hi"}}))
	f.Add(rpcResponse(f, &livekit.RpcResponse{RequestId: "1", Value: &livekit.RpcResponse_Error{Error: &livekit.RpcError{Code: 1500}}}))
	f.Add([]byte{0xff})
	f.Fuzz(func(t *testing.T, raw []byte) {
		if a, ok := ParseRPCAnswer(raw); !ok {
			require.Zero(t, a)
		}
	})
}
