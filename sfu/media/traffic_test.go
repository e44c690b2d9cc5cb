package media

import (
	"net"
	"testing"

	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// wire counts the bytes that are written to a client.
type wire struct {
	net.PacketConn
	bytes uint64
}

func (w *wire) WriteTo(b []byte, _ net.Addr) (int, error) {
	w.bytes += uint64(len(b))
	return len(b), nil
}

func TestTrafficHasWholePacketsThatAreAuthenticAndNew(t *testing.T) {
	b := newUplinkBench(t)
	b.publish("a", mesh.Audio)
	packet, forged := b.seal(rtp.Header{SSRC: 11, SequenceNumber: 1}, 0, "sound"), b.seal(rtp.Header{SSRC: 11, SequenceNumber: 2}, 0, "sound")
	forged[len(forged)-1]++
	for _, p := range [][]byte{packet, packet, forged} {
		b.in.Receive(p, 0)
	}
	b.in.ReceiveCopy(b.seal(rtp.Header{SSRC: 11, SequenceNumber: 3}, 0, "sound"), 0)
	b.in.Close()
	require.Equal(t, Traffic{BytesIn: uint64(len(packet))}, b.in.down.Traffic())
}

func TestTrafficHasWhatIsWrittenToTheClient(t *testing.T) {
	x, client := newBench(t, mesh.Video, 1, Binding{}), new(wire)
	w := x.g.NewUplink().NewWriter(testKey(srtp.AES128GCM, srtp.ForRTP), testKey(srtp.AES128GCM, srtp.ForRTCP), true)
	send := func(index uint64) {
		out := x.buf.out
		out.open(w)
		out.begin(1, index).payload = 12
		out.plain = append(out.plain, make([]byte, 12+100)...)
		out.stage()
		out.flush()
	}
	send(1) // It has no destination yet.
	w.SetDestination(transport.Destination{TCP: []net.PacketConn{client}})
	send(2)
	send(3)
	require.EqualValues(t, 2*(12+100+16), client.bytes)
	require.Equal(t, Traffic{BytesOut: client.bytes}, x.g.Traffic())
}
