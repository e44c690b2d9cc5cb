package transport

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

func TestWorkingSetsOfABatch(t *testing.T) {
	s, c := newTestSocket(t), NewConn(noMedia{}, nil)
	client, stranger := netip.MustParseAddrPort("127.0.0.1:9"), netip.MustParseAddrPort("127.0.0.1:10")
	s.byClient.set(addressPair{client: client}, route{to: c})
	media, reports := prefetch.List{prefetch.Of(s)}, prefetch.List{prefetch.Of(c)}
	c.WorkingSets.Set(5, media)
	c.WorkingSets.Set(ReportsKey, reports)
	packet := func(kind, ssrc byte) []byte { return []byte{0x80, kind, 11: ssrc} }

	sets := s.workingSets([]udpbatch.Run{
		{From: client, Data: packet(96, 5)},
		{From: stranger, Data: packet(96, 5)},
		{From: client, Data: packet(96, 6)},
		{From: client, Data: packet(205, 5)},
		{From: client},
	})
	require.Equal(t, []prefetch.List{media, nil, nil, reports, reports, nil}, sets[:6])
}
