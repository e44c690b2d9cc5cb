package transport

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// FuzzStranger sends arbitrary packets to the media port. Only packets that name an ICE session reach it.
func FuzzStranger(f *testing.F) {
	const name = "ours"
	s, from := newTestSocket(f), loopback(f).LocalAddr().(*net.UDPAddr).AddrPort()
	var asked [12]byte
	s.awaits = func(id [12]byte) bool { return id == asked }
	for _, m := range []*stun.Message{
		stun.MustBuild(stun.NewTransactionIDSetter(asked), stun.BindingRequest, stun.NewUsername(name+":theirs"), stun.NewShortTermIntegrity("x"), stun.Fingerprint),
		stun.MustBuild(stun.NewTransactionIDSetter(asked), stun.BindingRequest), stun.MustBuild(stun.TransactionID, stun.BindingSuccess),
	} {
		f.Add(m.Raw)
	}
	f.Add([]byte{0, 1, 0, 8, 0x21, 0x12, 0xa4, 0x42, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 6, 0xff, 0xff, 'o', 'u', 'r', 's'}) // longer than it is
	f.Add([]byte{22, 254, 255, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0})                                                                   // DTLS
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) == 0 {
			return
		}
		c := s.sessions.newConn(name, s.local(netip.Addr{}), 0, NewConn(noMedia{}, nil))
		defer func() { _ = c.Close() }()
		s.receive(udpbatch.Run{From: from, Data: raw, Segment: len(raw)}, time.Second)
		l, ok := c.pop()
		if !ok {
			return
		}
		defer l.packet.Release()
		require.Equal(t, raw, l.packet.Buffer()[:l.size])
		m, username := stun.Message{Raw: raw}, stun.Username{}
		require.NoError(t, m.Decode())
		require.NoError(t, username.GetFrom(&m))
		require.Equal(t, name, strings.Split(string(username), ":")[0])
		require.Equal(t, from, l.by.client)
		require.Zero(t, s.byClient.get(addressPair{client: from}), "only who is answered becomes known")
	})
}
