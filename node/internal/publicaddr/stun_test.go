package publicaddr

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

type transaction = [stun.TransactionIDSize]byte

func response(id transaction, ip string) []byte {
	return stun.MustBuild(stun.NewTransactionIDSetter(id), stun.BindingSuccess, &stun.XORMappedAddress{IP: net.ParseIP(ip), Port: 9}).Raw
}

// A lost request is repeated, a response to another transaction does not count, and a silent server is not waited out (RFC 8489 §6.2.1, §6.3).
func TestFirstAddressFromSTUN(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		silent := w.server("192.0.2.1", func(int, transaction) [][]byte { return nil })
		server := w.server("192.0.2.2", func(i int, id transaction) [][]byte {
			return [][]byte{response(transaction{}, foreign), response(id, first)}[:1+min(i, 1)]
		})
		f, began := w.finder(Config{Servers: []string{silent, server}, OnlySTUN: true}), time.Now()
		require.NoError(t, f.First(t.Context()))
		require.Equal(t, []netip.Addr{ip(first)}, f.IPs())
		require.Less(t, time.Since(began), 2*askTimeout)
		require.Empty(t, f.Problem())
		require.Empty(t, w.tested())

		err := w.finder(Config{Servers: []string{silent, "192.0.2.1"}, OnlySTUN: true}).First(t.Context())
		require.ErrorContains(t, err, "the public address of this machine is not known: STUN server 192.0.2.1:3478: no response; STUN server 192.0.2.1: ")
		require.ErrorContains(t, err, "Name it in media.addresses")
	})
}

func FuzzMappedAddress(f *testing.F) {
	var id transaction
	for _, ip := range []string{"198.51.100.7", "2001:db8::7", "0.0.0.0"} {
		f.Add(response(id, ip))
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		addr, ok := mappedAddress(packet, id)
		if ok && new(Finder).credible(Report{Addr: addr, from: netip.MustParseAddrPort("192.0.2.1:3478")}) {
			require.True(t, addr.Is4() && addr.IsGlobalUnicast() && !addr.IsPrivate())
		}
	})
}
