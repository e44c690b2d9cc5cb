package rtpframe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestWritePacketDoesNotAllocate(t *testing.T) {
	var pool rtpstream.Pool
	in, p := inbox{batch: batch{packets: make([]*rtpstream.Packet, 0, 50)}, now: time.Now}, pool.Get()
	assert.Zero(t, testing.AllocsPerRun(99, func() { in.WritePacket(p) }))
	assert.EqualValues(t, 50, in.dropped)
}

func BenchmarkWritePacket(b *testing.B) {
	var pool rtpstream.Pool
	in, p := inbox{batch: batch{packets: make([]*rtpstream.Packet, 0, videoInboxPackets)}, now: time.Now}, pool.Get()
	for b.Loop() {
		if in.WritePacket(p); len(in.packets) == 50 {
			in.take(in.packets[:0])
		}
	}
}
