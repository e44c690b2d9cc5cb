package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const everyEncoding = EncodingSet(1<<MaxEncodings - 1)

func TestKeyframeGates(t *testing.T) {
	const s = time.Second
	g := KeyframeGates{JoinGap: 5 * s, RepairGap: s}
	require.Zero(t, g.Due(10*s, everyEncoding), "nothing requested")
	require.False(t, g.Request(0, KeyframeForJoin, 10*s))
	require.Zero(t, g.Due(10*s, everyEncoding&^1), "a stream that has not begun is not asked")
	require.Equal(t, everyEncoding, g.Due(10*s, everyEncoding))
	require.Zero(t, g.Due(10*s, everyEncoding), "one request is in flight")
	require.True(t, g.Request(0, KeyframeForJoin, 10*s+s/10), "merged with the request in flight")
	g.Arrived(0)
	require.False(t, g.Pending())

	require.True(t, g.Request(0, KeyframeForJoin, 12*s))
	require.Zero(t, g.Due(12*s, everyEncoding), "new subscribers wait for JoinGap")
	require.True(t, g.Request(0, KeyframeForRepair, 12*s))
	require.EqualValues(t, 1, g.Due(12*s, everyEncoding), "lost pictures wait less")
	g.Arrived(0)
	g.Request(0, KeyframeForJoin, 13*s)
	require.Zero(t, g.Due(17*s-1, everyEncoding))
	require.Equal(t, everyEncoding, g.Due(17*s, everyEncoding))

	// An unanswered request is repeated at growing intervals.
	var sent []time.Duration
	for now := 17 * s; now < 31*s; now += s / 10 {
		if g.Due(now, everyEncoding) != 0 {
			sent = append(sent, now-17*s)
		}
	}
	require.Equal(t, []time.Duration{s / 2, 3 * s / 2, 7 * s / 2, 15 * s / 2, 23 * s / 2}, sent)
	require.True(t, g.Request(MaxEncodings, KeyframeForRepair, 31*s), "no such encoding")
}

// One request to the source covers all pending encodings, and for new subscribers also the larger encodings they switch to next.
func TestKeyframeGatesOfOneSource(t *testing.T) {
	const s = time.Second
	const three = EncodingSet(7)
	g := KeyframeGates{JoinGap: 5 * s, RepairGap: s}
	g.Request(0, KeyframeForJoin, s)
	require.Equal(t, three, g.Due(s, three))
	for e := range uint8(3) {
		g.Arrived(e)
	}
	require.True(t, g.Request(2, KeyframeForJoin, 2*s))
	require.Zero(t, g.Due(6*s-1, three), "the large encoding waits too")
	require.Equal(t, three, g.Due(6*s, three))
	g.Arrived(0)
	g.Arrived(2)
	g.Request(1, KeyframeForJoin, 7*s)
	require.Zero(t, g.Due(7*s, three), "an encoding requested along with others is neither awaited nor requested again")
	g.Request(2, KeyframeForRepair, 7*s)
	require.EqualValues(t, 6, g.Due(7*s, three), "pending encodings go along with the one that is due")
	g.Arrived(1)
	g.Arrived(2)
	g.Request(0, KeyframeForJoin, 11*s)
	require.EqualValues(t, 7, g.Due(11*s, three), "a request four seconds ago is not recent")
	g.Arrived(0)
	g.Request(2, KeyframeForRepair, 14*s)
	require.EqualValues(t, 4, g.Due(14*s, three), "a lost picture does not renew other encodings")
	g.Arrived(2)
	g.Request(0, KeyframeForJoin, 16*s)
	require.EqualValues(t, 3, g.Due(16*s, three), "a request two seconds ago is recent")
}

// Ten pictures lost within ten seconds cause ten requests, each as soon as the encoder accepts one. Continuous loss causes one
// request per RepairGap.
func TestKeyframeGatesForLostPictures(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		every, lasts time.Duration
		sent         int
		latest       time.Duration // from the loss to the request
	}{
		"ten in ten seconds": {every: time.Second, lasts: 10 * time.Second, sent: 10},
		"four in a row":      {every: 200 * ms, lasts: 800 * ms, sent: 3, latest: 2 * encoderPause},
		"continuous loss":    {every: 50 * ms, lasts: 30 * time.Second, sent: 33, latest: time.Second},
	} {
		g := KeyframeGates{JoinGap: 5 * time.Second, RepairGap: time.Second}
		var lost, latest time.Duration
		sent := 0
		for now := 100 * time.Second; now < 100*time.Second+tc.lasts; now += 10 * ms {
			if (now-100*time.Second)%tc.every == 0 {
				if !g.Pending() {
					lost = now
				}
				g.Request(uint8(sent%3), KeyframeForRepair, now)
			}
			if ask := g.Due(now, everyEncoding); ask != 0 {
				sent++
				latest = max(latest, now-lost)
				for e := range uint8(3) {
					g.Arrived(e)
				}
			}
		}
		require.InDelta(t, tc.sent, sent, 1, name)
		require.LessOrEqual(t, latest, tc.latest, name)
	}
}

// RFC 5104 does not limit requests: a thousand subscribers joining in a minute cause one request in five seconds, whatever encoding
// they start with.
func TestKeyframeGatesUnderStorm(t *testing.T) {
	g := KeyframeGates{JoinGap: 5 * time.Second, RepairGap: time.Second}
	var sent []time.Duration
	for i := range 1000 {
		now := time.Duration(i) * 60 * time.Millisecond
		g.Request(uint8(i%3), KeyframeForJoin, now)
		if ask := g.Due(now, everyEncoding); ask != 0 {
			sent = append(sent, now)
			for e := range uint8(MaxEncodings) {
				if ask.Has(e) {
					g.Arrived(e)
				}
			}
		}
	}
	require.Len(t, sent, 12)
	for i, at := range sent[1:] {
		require.GreaterOrEqual(t, at-sent[i], g.JoinGap)
	}
}

func TestRequestsToAFormerAddressAreRepeatedAtOnce(t *testing.T) {
	g := KeyframeGates{JoinGap: 5 * time.Second, RepairGap: time.Second}
	all := EncodingSet(0).With(0).With(1)
	g.Request(0, KeyframeForJoin, 0)
	for _, at := range []time.Duration{0, 500 * time.Millisecond, 1500 * time.Millisecond} {
		require.True(t, g.Due(at, all).Has(0))
	}
	require.Zero(t, g.Due(1600*time.Millisecond, all))
	g.Lost()
	require.Equal(t, EncodingSet(0).With(0), g.Due(1600*time.Millisecond, all))
	g.Arrived(0)
	g.Lost()
	require.Zero(t, g.Due(time.Minute, all))
}
