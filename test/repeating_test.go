package test

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"
	"github.com/twitchtv/twirp"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// doneAlready matches the refusals of a request that has had its effect: a start, a new stream, its removal, a stop.
var doneAlready = regexp.MustCompile(
	`recording (EG_\S+) (serves the same request|has this stream|has no stream to|is \S+, and cannot be changed)`)

// repeatingEgress returns a client that repeats a request while the mesh is unavailable, as a backend does. Tests with
// several nodes on the real clock need it, because a busy machine can cost them their leader at any time. If an
// attempt that was unavailable turns out to have had its effect, the answer is the egress as it is listed.
func repeatingEgress(t *testing.T, api string) *lksdk.EgressClient {
	limit, plain := patience(t), lksdk.NewEgressClient(api, testKey, testSecret)
	repeat := func(next twirp.Method) twirp.Method {
		return func(ctx context.Context, request any) (any, error) {
			for began, repeated := time.Now(), false; ; repeated = true {
				response, err := next(ctx, request)
				refusal, ok := errors.AsType[twirp.Error](err)
				if !ok || time.Since(began) > limit {
					return response, err
				}
				if done := doneAlready.FindStringSubmatch(refusal.Msg()); repeated && done != nil {
					list, _ := plain.ListEgress(t.Context(), &livekit.ListEgressRequest{EgressId: done[1]})
					if len(list.GetItems()) > 0 {
						return list.Items[0], nil
					}
				} else if refusal.Code() != twirp.Unavailable {
					return response, err
				}
				wait.For(ctx, 100*time.Millisecond)
			}
		}
	}
	return lksdk.NewEgressClient(api, testKey, testSecret, twirp.WithClientInterceptors(repeat))
}

// awaitEnd returns an egress once it is listed as ended. The list is empty while its node does not answer.
func awaitEnd(t *testing.T, egress *lksdk.EgressClient, id string) (info *livekit.EgressInfo) {
	t.Helper()
	require.Eventually(t, func() bool {
		if list, _ := egress.ListEgress(t.Context(), &livekit.ListEgressRequest{EgressId: id}); len(list.GetItems()) > 0 {
			info = list.Items[0]
		}
		return info.GetEndedAt() > 0
	}, patience(t), 50*time.Millisecond)
	return info
}

// askRepeating is ask, repeated while the answer is 503.
func (n *testNode) askRepeating(t *testing.T, jwt, method, path, body string) (status int, text string, repeated bool) {
	t.Helper()
	for began := time.Now(); ; repeated = true {
		status, text = n.ask(t, jwt, method, path, body)
		if status != http.StatusServiceUnavailable || time.Since(began) > patience(t) {
			return status, text, repeated
		}
		time.Sleep(100 * time.Millisecond)
	}
}
