package signal

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/livekit/protocol/livekit"
)

// This file converts calls of the server API to methods that a client has registered. They are data messages, as between clients. Version 1 is the one
// for callers that announce no version of their own.

// RPCError is the failure of a call. Its codes are those of LiveKit's SDKs.
type RPCError struct {
	Code    uint32
	Message string
}

// The failures that the server notices. Codes and texts are those in livekit/protocol, utils/data_channel_rpc.go, which is not imported because of
// its dependencies.
var (
	ErrRPCConnectionTimeout = &RPCError{1501, "Connection timeout"}
	ErrRPCResponseTimeout   = &RPCError{1502, "Response timeout"}
	ErrRPCDisconnected      = &RPCError{1503, "Recipient disconnected"}
	ErrRPCSendFailed        = &RPCError{1505, "Failed to send"}
)

// Error implements error.
func (e *RPCError) Error() string { return e.Message }

// RPCRequest returns the message that calls a client's method. The client answers to the identity of the caller, which is id: nobody in the room
// has it.
func RPCRequest(id, method, payload string, timeout time.Duration) ([]byte, error) {
	return proto.Marshal(&livekit.DataPacket{
		Kind: livekit.DataPacket_RELIABLE, ParticipantIdentity: id, //nolint:staticcheck // read by older clients
		Value: &livekit.DataPacket_RpcRequest{RpcRequest: &livekit.RpcRequest{
			Id: id, Method: method, Payload: payload, ResponseTimeoutMs: uint32(timeout.Milliseconds()), Version: 1, // #nosec G115 -- minutes at most
		}},
	})
}

// RPCAnswer is what a client sends for a call: first a confirmation that it got the request, then a payload or an error.
type RPCAnswer struct {
	ID      string
	Ack     bool
	Payload string
	Err     *RPCError
}

// ParseRPCAnswer returns false if a data message is no answer to a call.
func ParseRPCAnswer(raw []byte) (RPCAnswer, bool) {
	p := new(livekit.DataPacket)
	if len(raw) > MaxDataBytes || proto.Unmarshal(raw, p) != nil {
		return RPCAnswer{}, false
	}
	if ack := p.GetRpcAck(); ack != nil {
		return RPCAnswer{ID: ack.GetRequestId(), Ack: true}, true
	}
	r := p.GetRpcResponse()
	if r == nil {
		return RPCAnswer{}, false
	}
	a := RPCAnswer{ID: r.GetRequestId(), Payload: r.GetPayload()}
	if e := r.GetError(); e != nil {
		a.Err = &RPCError{e.GetCode(), strings.ToValidUTF8(e.GetMessage(), "?")}
		if data := e.GetData(); data != "" {
			a.Err.Message = fmt.Sprintf("%s: %s", a.Err.Message, data)
		}
	}
	return a, true
}
