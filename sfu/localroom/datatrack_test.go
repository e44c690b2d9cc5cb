package localroom

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func dataPacket(handle, frame uint16, payload string) []byte {
	b := make([]byte, dataHeaderBytes, 64)
	b[0] = 3 << 3 // a frame in one packet
	binary.BigEndian.PutUint16(b[2:], handle)
	binary.BigEndian.PutUint16(b[4:], frame)
	binary.BigEndian.PutUint16(b[6:], frame)
	return append(b, payload...)
}

func TestDataSubscriptionForwardsWholeFrames(t *testing.T) {
	now := time.Unix(1, 0)
	all, some := dataSubscription{}, dataSubscription{minInterval: 100 * time.Millisecond}
	passed := 0
	for frame := range uint16(100) { // frames of two packets, 50 a second, across the wrap of the frame number
		first, second := some.passes(65500+frame, now), some.passes(65500+frame, now.Add(time.Millisecond))
		require.Equal(t, first, second, "frame %d", frame)
		require.True(t, all.passes(frame, now))
		if first {
			passed++
		}
		now = now.Add(20 * time.Millisecond)
	}
	require.InDelta(t, 20, passed, 1)
}

func TestNonces(t *testing.T) {
	var n nonces
	require.False(t, n.repeated(""))
	require.False(t, n.repeated(""))
	require.False(t, n.repeated("x"))
	require.True(t, n.repeated("x"))
	for i := range 300 {
		require.False(t, n.repeated(string(rune(1000+i))))
	}
	require.False(t, n.repeated("x"), "only recent nonces are kept")
}

func FuzzDataHeader(f *testing.F) {
	f.Add(dataPacket(7, 9, "x"))
	f.Add([]byte{0x20})
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := parseDataHeader(b)
		if err == nil && (len(b) < dataHeaderBytes || h.handle != uint16(b[2])<<8|uint16(b[3])) {
			t.Fatal(h)
		}
	})
}
