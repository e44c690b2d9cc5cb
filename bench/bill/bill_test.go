package bill

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func packet(protocol byte, size int, payload ...byte) []byte {
	ip := make([]byte, size)
	ip[0], ip[9] = 0x45, protocol
	copy(ip[28:], payload)
	return ip
}

func rtp(size int, first, ssrc byte) []byte {
	return packet(17, size, first, 96, 0, 0, 0, 0, 0, 0, 0, 0, 0, ssrc)
}

func TestPurposes(t *testing.T) {
	counted := &traffic{streams: map[stream]float64{}}
	for _, ip := range [][]byte{
		rtp(1000, 0x90, 1), rtp(1100, 0xb0, 1), rtp(200, 0x80, 2), rtp(900, 0x80, 3), rtp(300, 0xa0, 3),
		packet(17, 80, 0x80, 200), packet(17, 100, 0, 1), packet(17, 90, 23), packet(6, 60, 0x80),
	} {
		counted.toClient(ip)
	}
	require.Equal(t, Bytes{Video: 2100, Audio: 130, Redundancy: 70, Retransmission: 900, Probing: 300, RTCP: 80, Signalling: 250},
		counted.byPurpose(map[uint32]string{1: "video", 2: "audio"}, 70))
}

func TestEveryByteHasOnePurpose(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	counted, sum := &traffic{streams: map[stream]float64{}}, 0.0
	for i := range 10_000 {
		ip := make([]byte, 20+i%100)
		_, _ = random.Read(ip)
		ip[9] = []byte{17, 6}[i%2]
		counted.toClient(ip)
		sum += float64(len(ip))
	}
	b := counted.byPurpose(nil, 500)
	require.InDelta(t, sum, b.Total(), 0)
}

func TestTableComparesWithTheFirstServer(t *testing.T) {
	result := func(scene string, video, busy float64) Result {
		return Result{Scene: scene, Bytes: Bytes{Video: video}, Video: "VP8 360p", Busy: busy, Planned: 0.9 * video}
	}
	var text strings.Builder
	require.NoError(t, WriteTable(&text, []*Turn{
		{Server: "meridian", Results: []Result{result("call", 3000e3, 0), result("direct", 100e3, 0)}},
		{Server: "peer", Results: []Result{result("call", 5000e3, 1)}},
		{Server: "meridian", Results: []Result{result("call", 1000e3, 0)}},
	}))
	for _, want := range []string{"| call | meridian | **2000** | – |", "| call | peer | **5000** | 2.500 |", "| direct | meridian | **100** | 0.050 |", "too low: call with peer.", "off by **-10.0 %**"} {
		require.Contains(t, text.String(), want)
	}
}

func TestPlannedCountsEachCopy(t *testing.T) {
	call, direct, broadcast := planned(Scenes[0], 360, "VP8 360p"), planned(Scenes[1], 360, "VP8 360p"), planned(Scenes[3], 360, "VP8 360p")
	const camera = 450e3 / 8 * 60
	require.InEpsilon(t, 2*camera, call, 0.25, "one copy to the other region, and one to the participant")
	require.InEpsilon(t, camera, broadcast, 0.3, "three viewers and one other region, for four participants")
	require.Less(t, direct, 0.05*call)
	require.InDelta(t, 0.79, planned(Scenes[0], 360, "VP9 360p")/call, 0.02)
}
