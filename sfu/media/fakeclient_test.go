package media

import (
	"net"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/sfu/transport"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// idleForwarder returns a Forwarder whose only worker does not run.
func idleForwarder() *Forwarder {
	f := NewForwarder(Config{KeyframeInterval: time.Second, KeyframeJoinInterval: 5200 * time.Millisecond, EgressPackets: 1024}, prometheus.NewRegistry())
	f.workers = f.workers[:1]
	return f
}

// written is a packet that a fakeClient received. Padding is not in the payload.
type written struct {
	header  rtp.Header
	payload []byte
}

// fakeClient stands for the ICE-TCP connection to a client. It decrypts everything that is written to it.
type fakeClient struct {
	net.PacketConn
	srtp    *pion.Context
	list    []written
	reports [][]rtcp.Packet
	err     error
}

func newFakeClient(t testing.TB) *fakeClient { return &fakeClient{srtp: pionSRTP(t, srtp.AES128GCM)} }

// WriteTo implements net.PacketConn.
func (w *fakeClient) WriteTo(b []byte, _ net.Addr) (int, error) {
	if w.err != nil {
		return 0, w.err
	}
	if isReport(b) {
		plain, err := w.srtp.DecryptRTCP(nil, b, nil)
		if err != nil {
			panic(err)
		}
		packets, err := rtcp.Unmarshal(plain)
		if err != nil {
			panic(err)
		}
		w.reports = append(w.reports, packets)
		return len(b), nil
	}
	p := unsealed(w.srtp, b)
	w.list = append(w.list, written{p.Header, p.Payload})
	return len(b), nil
}

// isReport tells RTCP from RTP (RFC 5761 §4).
func isReport(b []byte) bool { return b[1] >= 192 && b[1] <= 223 }

func unsealed(c *pion.Context, b []byte) (p rtp.Packet) {
	plain, err := c.DecryptRTP(nil, b, nil)
	if err == nil {
		err = p.Unmarshal(plain)
	}
	if err != nil {
		panic(err)
	}
	return p
}

// srtpTo returns an Writer with testMaster as key that sends to a connection.
func srtpTo(c net.PacketConn, bandwidth *bandwidth) *Writer {
	o := newWriter(testKey(srtp.AES128GCM, srtp.ForRTP), testKey(srtp.AES128GCM, srtp.ForRTCP))
	o.bandwidth = bandwidth
	o.SetDestination(transport.Destination{TCP: []net.PacketConn{c}})
	return o
}

const patience = testneed.Patience
