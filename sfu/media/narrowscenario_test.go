package media

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// simulatedREMB is the REMB of a client without transport-wide feedback, as libwebrtc computes it. It grows by 8 % a
// second, at least 4 kbit/s, up to 1.5 times the received rate. When packets are delayed, it falls to 85 % of that
// rate, at least 5 kbit/s.
type simulatedREMB struct {
	rate  float64 // bits per second
	bytes int     // since the latest REMB
	waits bool    // packets are delayed by more than 100 ms
	hurry chan struct{}
}

func (r *simulatedREMB) take(bytes int, took time.Duration) {
	r.bytes += bytes
	if !r.waits && took > 120*time.Millisecond {
		r.waits = true
		select {
		case r.hurry <- struct{}{}:
		default:
		}
	}
}

// next returns the REMB after up to a second, or 0 for none.
func (r *simulatedREMB) next(after time.Duration) float64 {
	came := 8 * float64(r.bytes) / after.Seconds()
	if r.bytes == 0 {
		return 0
	}
	if r.waits {
		r.rate = max(min(r.rate, .85*came), 5000)
	} else {
		r.rate = max(r.rate, min(max(1.08*r.rate, r.rate+4000), 1.5*came+10_000))
	}
	r.bytes, r.waits = 0, false
	return r.rate
}

// sayReceivable makes the client one without transport-wide feedback. It sends REMB every second, and sooner when
// packets are delayed.
func (x *scenario) sayReceivable() {
	x.number, x.path.remb = 0, &simulatedREMB{rate: 300_000, hurry: make(chan struct{}, 1)}
	x.wg.Go(func() {
		for x.ctx.Err() == nil {
			since := time.Now()
			select {
			case <-time.After(time.Second):
			case <-x.path.remb.hurry:
				time.Sleep(100 * time.Millisecond)
			}
			x.path.mu.Lock()
			rate := x.path.remb.next(time.Since(since))
			x.path.mu.Unlock()
			if rate == 0 {
				continue
			}
			raw, err := (&rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: float32(rate), SSRCs: []uint32{1}}).Marshal()
			if err != nil {
				panic(err)
			}
			x.path.g.bandwidth.takeFeedback(raw)
		}
	})
}

// A client that sends only REMB gets its pictures back when its path is wide again, however low its REMB was.
func TestScenarioREMB(t *testing.T) {
	for name, least := range map[string]int64{"smaller pictures": 250_000, "audio only": 60_000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const wide = 5_000_000
				x := newScenario(t, narrow(wide))
				x.sayReceivable()
				audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
				camera := x.watch(mesh.Video, layers.Wanted{Quality: 2}, 150_000, 500_000, 1_700_000)
				x.say("it begins", x.path.during(40*time.Second))
				require.Equal(t, 2, x.seen(camera).encoding)
				x.path.set(narrow(least))
				x.say("to less", x.path.during(20*time.Second))
				x.expect("narrow", 10*time.Second, float64(least)/3, audio)
				require.Equal(t, least < 100_000, camera.s.Paused(x.forwarder.Now()))
				x.path.set(narrow(wide))
				await := func(what string, ok func() bool) { // the client's next report may have to wait for padding
					for waited := time.Duration(0); !ok() && waited < time.Minute; waited += 10 * time.Second {
						x.say(what, x.path.during(10*time.Second))
					}
					require.True(t, ok(), what)
				}
				await("a picture", func() bool { return x.seen(camera).packets > 0 })
				await("the largest", func() bool { return x.seen(camera).encoding == 2 })
				x.expect("wide again", 5*time.Second, 1_500_000, audio, camera)
				require.Equal(t, 2, x.seen(camera).encoding)
			})
		})
	}
}

// Padding has no transport-wide number where none was negotiated, and a probe of such padding ends by itself.
func TestPaddingWithoutNumbers(t *testing.T) {
	x, client := sealedBench(t, mesh.Video, Binding{SSRC: 7, PayloadType: 96, RTXSSRC: 8, RTXPayloadType: 97})
	way := &x.g.bandwidth
	by, soon := x.g.paddingSender()
	require.Nil(t, by, "nothing is known of the client")
	require.False(t, soon)
	raw, err := (&rtcp.ReceiverEstimatedMaximumBitrate{Bitrate: 300_000, SSRCs: []uint32{7}}).Marshal()
	require.NoError(t, err)
	require.True(t, way.takeFeedback(raw))
	way.noteDivision(300_000, bwe.Divided{Used: 100_000, Wish: 1_000_000}, x.g.forwarder.Now())
	require.True(t, way.probing.Load())
	by, _ = x.g.paddingSender()
	require.Equal(t, x.s, by)
	for way.probing.Load() {
		require.True(t, x.s.pad(x.buf.out))
		x.buf.out.flush()
		p, _ := client.packet()
		require.EqualValues(t, 8, p.SSRC)
		require.Empty(t, p.Extensions)
		require.Empty(t, p.Payload)
		require.NotZero(t, p.PaddingSize)
	}
}

// firstPicture returns the time from the subscription to the first packet of a source, a minute at most.
func (x *scenario) firstPicture(c *encoder) (time.Duration, *view) {
	x.t.Helper()
	began := time.Now()
	v := x.show(c, layers.Wanted{Quality: 2})
	v.s.Activate(x.forwarder.Now())
	for time.Since(began) < time.Minute {
		time.Sleep(time.Millisecond)
		if x.seen(v).packets > 0 {
			return time.Since(began), v
		}
	}
	require.Fail(x.t, "no picture")
	return 0, v
}

// In a room without a microphone, a source with a single encoding appears as quickly as one with several, although it
// needs more than the initial estimate.
func TestScenarioOneEncoding(t *testing.T) {
	first := func(t *testing.T, rates ...int) (took time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			x := newScenario(t, narrow(50_000_000))
			c := x.publish(rates...)
			time.Sleep(10 * time.Second)
			var v *view
			took, v = x.firstPicture(c)
			x.say("it begins", x.path.during(time.Second))
			rate := x.path.during(10 * time.Second)
			x.say("it goes on", rate)
			require.Greater(t, rate, .9*float64(rates[len(rates)-1]))
			require.Less(t, x.seen(v).gap, 200*time.Millisecond)
		})
		return took
	}
	several := first(t, 150_000, 500_000, 2_000_000)
	for _, rate := range []int{1_000_000, 2_000_000, 3_000_000, 6_000_000} {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			one := first(t, rate)
			t.Log(one, several)
			require.LessOrEqual(t, one, several+100*time.Millisecond, "a keyframe is asked for, and comes after 60 ms")
		})
	}
}

// Several sources with a single encoding each all appear soon.
func TestScenarioManyOfOneEncoding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newScenario(t, narrow(50_000_000))
		var cameras []*encoder
		for range 4 {
			cameras = append(cameras, x.publish(2_000_000))
		}
		time.Sleep(5 * time.Second)
		var all []*view
		for _, c := range cameras {
			v := x.show(c, layers.Wanted{Quality: 2})
			v.s.Activate(x.forwarder.Now())
			all = append(all, v)
		}
		x.say("it begins", x.path.during(time.Second))
		for _, v := range all {
			require.Positive(t, x.seen(v).packets)
		}
		x.say("a second", x.path.during(time.Second))
		rate := x.path.during(5 * time.Second)
		x.say("it goes on", rate)
		require.Greater(t, rate, 7_200_000.)
		for _, v := range all {
			require.Less(t, x.seen(v).gap, 200*time.Millisecond)
		}
	})
}

// A source with a single encoding that does not fit is paused without flapping, and does not disturb the audio. It
// returns when the path is wide again, with or without audio in the room, and for every kind of feedback.
func TestScenarioOneEncodingTooLarge(t *testing.T) {
	testneed.WithoutRace(t)
	t.Run("without a stream of retransmissions", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			x := newScenario(t, narrow(1_000_000))
			x.plain = true
			c := x.publish(2_000_000)
			time.Sleep(5 * time.Second)
			v := x.show(c, layers.Wanted{Quality: 2})
			v.s.Activate(x.forwarder.Now())
			x.say("narrow", x.path.during(20*time.Second))
			require.True(t, v.s.Paused(x.forwarder.Now()))
			x.path.set(narrow(20_000_000))
			x.say("wide", x.path.during(15*time.Second))
			require.False(t, v.s.Paused(x.forwarder.Now()))
		})
	})
	for _, remb := range []bool{false, true} {
		for _, microphone := range []bool{false, true} {
			t.Run(fmt.Sprintf("REMB %v, microphone %v", remb, microphone), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := newScenario(t, narrow(1_000_000))
					soon := 15 * time.Second
					if remb { // it says 8 % more each second, at most
						x.sayReceivable()
						soon = 90 * time.Second
					}
					var audio *view
					if microphone {
						audio = x.watch(mesh.Audio, layers.Wanted{}, 32_000)
					}
					c := x.publish(2_000_000)
					time.Sleep(5 * time.Second)
					v := x.show(c, layers.Wanted{Quality: 2})
					v.s.Activate(x.forwarder.Now())
					x.say("it begins", x.path.during(5*time.Second))
					x.say("narrow", x.path.during(20*time.Second))
					require.True(t, v.s.Paused(x.forwarder.Now()))
					require.Zero(t, x.seen(v).packets)
					if microphone {
						require.Greater(t, x.seen(audio).packets, 970)
						require.Less(t, x.seen(audio).latest, 100*time.Millisecond)
					}
					for _, again := range []string{"wide", "wide again"} {
						x.path.set(narrow(20_000_000))
						x.say(again, x.path.during(soon))
						require.False(t, v.s.Paused(x.forwarder.Now()))
						x.say(again, x.path.during(5*time.Second))
						require.Less(t, x.seen(v).gap, 500*time.Millisecond)
						x.path.set(narrow(1_000_000))
						x.say("narrow again", x.path.during(15*time.Second))
						require.True(t, v.s.Paused(x.forwarder.Now()))
					}
					x.path.set(testnet.Link{Rate: 20_000_000, Delay: 20 * time.Millisecond, Loss: 1})
					x.say("cut off", x.path.during(5*time.Second))
					x.path.set(narrow(20_000_000))
					x.say("and back", x.path.during(soon))
					require.False(t, v.s.Paused(x.forwarder.Now()))
				})
			})
		}
	}
}
