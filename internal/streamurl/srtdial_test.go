package streamurl

import (
	"net"
	"net/url"
	"testing"

	"github.com/datarhei/gosrt/packet"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestListenersHandshakeThatIsCutShortIsDropped(t *testing.T) {
	listener, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()
	go func() {
		b := make([]byte, 1500)
		_, caller, err := listener.ReadFrom(b)
		if err != nil {
			return
		}
		copy(b[16+6:], "\x00\x01")          // it has extensions
		copy(b[16+20:], "\xff\xff\xff\xff") // CONCLUSION
		_, _ = listener.WriteTo(b[:16+48+1], caller)
		copy(b[16+20:], "\x00\x00\x03\xea") // REJ_PEER
		_, _ = listener.WriteTo(b[:16+48], caller)
	}()
	u := &url.URL{Host: listener.LocalAddr().String()}
	config, err := SRTConfig(u)
	require.NoError(t, err)
	config.ConnectionTimeout = testneed.Patience
	_, err = DialSRT(t.Context(), dialguard.Guard{}, u, config)
	require.ErrorContains(t, err, "rejected")
}

// The library parses these on goroutines of its own, where a panic would end the node.
func FuzzSRTControlPacket(f *testing.F) {
	p := packet.NewPacket(&net.UDPAddr{})
	p.Header().IsControlPacket, p.Header().ControlType = true, packet.CTRLTYPE_HANDSHAKE
	hello := &packet.CIFHandshake{
		IsRequest: true, Version: 5, HandshakeType: packet.HSTYPE_CONCLUSION, HasHS: true, SRTHS: &packet.CIFHandshakeExtension{}, HasSID: true, StreamId: "key",
		HasKM: true, SRTKM: &packet.CIFKeyMaterialExtension{
			Version: 1, PacketType: 2, Sign: 0x2029, KeyBasedEncryption: 1, Cipher: 2, StreamEncapsulation: 2, SLen: 16, KLen: 16, Salt: make([]byte, 16), Wrap: make([]byte, 24),
		},
	}
	hello.PeerIP.FromNetIP(net.IPv4(127, 0, 0, 1))
	require.NoError(f, p.MarshalCIF(hello))
	f.Add(p.Data())
	f.Fuzz(func(_ *testing.T, b []byte) {
		for _, cif := range []packet.CIF{&packet.CIFHandshake{}, &packet.CIFACK{}, &packet.CIFNAK{}, &packet.CIFKeyMaterialExtension{}, &packet.CIFHandshakeExtension{}} {
			cif.Unmarshal(b[:len(b):len(b)])
		}
	})
}
