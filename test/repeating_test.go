package test

import (
	"context"
	"errors"
	"testing"
	"time"

	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/twitchtv/twirp"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// repeatingEgress returns a client that repeats a request while the mesh is unavailable, as a backend does. Tests with
// several nodes on the real clock need it, because a busy machine can cost them their leader at any time.
func repeatingEgress(t *testing.T, api string) *lksdk.EgressClient {
	limit := patience(t)
	repeat := func(next twirp.Method) twirp.Method {
		return func(ctx context.Context, request any) (any, error) {
			for began := time.Now(); ; {
				response, err := next(ctx, request)
				refusal, ok := errors.AsType[twirp.Error](err)
				if !ok || refusal.Code() != twirp.Unavailable || time.Since(began) > limit {
					return response, err
				}
				wait.For(ctx, 100*time.Millisecond)
			}
		}
	}
	return lksdk.NewEgressClient(api, testKey, testSecret, twirp.WithClientInterceptors(repeat))
}
