package test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// The server API calls a method of a client, through the client's node and through another one.
func TestPerformRPC(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		bob := join(t, nodes[1], "r", "bob", personOptions{silent: true, listen: true})
		require.NoError(t, bob.RegisterRpcMethod("greet", func(d lksdk.RpcInvocationData) (string, error) { return "hello " + d.Payload, nil }))
		require.NoError(t, bob.RegisterRpcMethod("fail", func(lksdk.RpcInvocationData) (string, error) { return "", errors.New("no") }))
		require.NoError(t, bob.RegisterRpcMethod("sleep", func(lksdk.RpcInvocationData) (string, error) { time.Sleep(2 * time.Second); return "", nil }))
		for _, n := range nodes {
			service := n.admin(t, "r", "")
			call := func(who, method string, timeout uint32) (string, error) {
				res, err := service.PerformRpc(t.Context(), &livekit.PerformRpcRequest{
					Room: "r", DestinationIdentity: who, Method: method, Payload: "you", ResponseTimeoutMs: timeout,
				})
				return res.GetPayload(), err
			}
			require.Eventually(t, func() bool { // the client has joined before its data channel is open
				answer, err := call("bob", "greet", 0)
				return err == nil && answer == "hello you"
			}, patience(t), 50*time.Millisecond)
			_, err := call("bob", "fail", 0)
			require.ErrorContains(t, err, "RpcError 1500")
			_, err = call("bob", "nothing", 0)
			require.ErrorContains(t, err, "RpcError 1400")
			_, err = call("bob", "sleep", 100)
			require.ErrorContains(t, err, "RpcError 1502")
			_, err = call("carol", "greet", 0)
			require.ErrorContains(t, err, "participant does not exist")
		}
	})
}

// admin is a client of a node's whole server API, with a token for one room and, if it is not empty, a second one.
func (n *testNode) admin(t *testing.T, room, destination string) livekit.RoomService {
	jwt := mintFor(t, room, token.Claims{Grant: token.Grant{RoomAdmin: true, DestinationRoom: destination}})
	return livekit.NewRoomServiceProtobufClient(n.http(), &http.Client{Transport: bearer(jwt)})
}

type bearer string

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return http.DefaultTransport.RoundTrip(r)
}
