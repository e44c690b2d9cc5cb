package load

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

func scenario(url string) Scenario {
	sc := DefaultScenario()
	sc.URLs, sc.Key, sc.Secret = []string{url}, testnode.Key, testnode.Secret
	sc.VideoRate, sc.Duration, sc.Warmup, sc.Patience = 300_000, 0, 0, testneed.Patience
	sc.ServerPIDs = []int{os.Getpid()}
	return sc
}

// Runs the smallest load of each kind on a real node.
func TestRun(t *testing.T) {
	url := testnode.Start(t)
	t.Run("video", func(t *testing.T) {
		sc := scenario(url)
		sc.Subscribers, sc.Sample = 3, 4
		r, err := runUntil(t.Context(), sc, nil, func(l *load, stage string) bool {
			return stage != measuring || l.served() && l.every(func(s *subscriber) bool { return s.delays.n > 0 })
		})
		require.NoError(t, err)
		require.Equal(t, 3, r.SubscribersConnected, r.Failures)
		require.Len(t, r.PerSubscriber, 3)
		require.Zero(t, r.NoFrame)
		require.Positive(t, r.ForwardedPackets)
		require.Positive(t, r.Bill.ParticipantMinutes)
		require.Positive(t, r.Bill.BytesIn)
		require.Positive(t, r.Bill.BytesOut)
		require.Positive(t, r.FirstFrameP50)
		require.Positive(t, r.DelaySamples)
		require.Positive(t, r.DelayP50)
		require.NotNil(t, r.CPUPerPacket)
		var out bytes.Buffer
		require.NoError(t, WriteTable(&out, []Row{{"node", r}}))
		require.Equal(t, 3, strings.Count(out.String(), "\n"))
		b, err := json.Marshal(r)
		require.NoError(t, err)
		for _, key := range []string{"forwarded_packets", "loss", "cpu_us_per_packet", "rss_per_subscriber_bytes", "delay_p50_ms", "delay_p99_ms", "first_frame_p50_ms"} {
			require.Contains(t, string(b), `"`+key+`"`)
		}
	})
	t.Run("unread", func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("needs Linux")
		}
		sc := scenario(url)
		sc.Subscribers, sc.Unread = 4, 0.5
		r, err := Run(t.Context(), sc, nil)
		require.NoError(t, err)
		require.Equal(t, 4, r.SubscribersConnected, r.Failures)
		require.Equal(t, 2, r.SubscribersUnread)
		require.Len(t, r.PerSubscriber, 2)
		require.Equal(t, 2*(r.PerSubscriber[0].Packets+r.PerSubscriber[1].Packets), r.ForwardedPackets)
	})
	t.Run("speaker layout, two rooms, churn, mutes", func(t *testing.T) {
		sc := scenario(url)
		sc.Media, sc.Layout, sc.Publishers, sc.Rooms, sc.Subscribers, sc.Speakers = "both", "speaker", 4, 2, 2, 1
		sc.Churn, sc.MuteStorm, sc.Duration = 2, 2*muteTime, 2500*time.Millisecond
		r, err := runUntil(t.Context(), sc, nil, func(l *load, stage string) bool {
			if stage == measuring {
				return len(l.all()) > 2
			}
			return l.every(func(s *subscriber) bool { return len(s.streams) >= 4 })
		})
		require.NoError(t, err)
		require.Greater(t, r.SubscribersConnected, 2, "some subscribers returned")
		require.Zero(t, r.SubscribersFailed, r.Failures)
		require.Equal(t, 4, r.PerSubscriber[0].Streams, "two cameras, two microphones")
	})
	t.Run("joins", func(t *testing.T) {
		sc := scenario(url)
		sc.Joins, sc.JoinWindow, sc.Stay = 5, time.Second, 500*time.Millisecond
		r, err := Run(t.Context(), sc, func(Progress) {})
		require.NoError(t, err)
		require.Equal(t, 5, r.SubscribersConnected, r.Failures)
		require.LessOrEqual(t, r.KeyframeRequests, r.ByEncoding[0]+r.ByEncoding[1]+r.ByEncoding[2])
		require.LessOrEqual(t, r.KeyframeRequests5s, r.KeyframeRequests)
		require.GreaterOrEqual(t, r.FirstFrameP95, r.FirstFrameP50)
	})
	t.Run("audio, ended early", func(t *testing.T) {
		sc := scenario(url)
		sc.Media, sc.Subscribers, sc.Duration = "audio", 2, testneed.Patience
		ctx, cancel := context.WithCancel(t.Context())
		r, err := Run(ctx, sc, func(p Progress) {
			if p.Stage == measuring && p.Packets > 0 {
				cancel()
			}
		})
		require.ErrorIs(t, err, context.Canceled)
		require.Positive(t, r.ForwardedPackets)
	})
	t.Run("wrong secret", func(t *testing.T) {
		sc := scenario(url)
		sc.Secret = "another secret of a good length!!"
		_, err := Run(t.Context(), sc, nil)
		require.ErrorContains(t, err, "401")
	})
}
