package publicaddr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/pion/stun/v4"
)

const resendAfter = 500 * time.Millisecond

var (
	errSilent  = errors.New("no response")
	errGarbled = errors.New("its packets are no response to the request")
)

// families returns the networks over which a server is asked.
func families(server string) []string {
	switch at, err := netip.ParseAddrPort(server); {
	case err != nil:
		return []string{"udp4", "udp6"}
	case at.Addr().Unmap().Is4():
		return []string{"udp4"}
	}
	return []string{"udp6"}
}

// askSTUN repeats a binding request until it has a response, or ctx ends.
func (f *Finder) askSTUN(ctx context.Context, network, server string) Report {
	r := Report{server: server}
	c, err := f.deps.Dial(ctx, network, server)
	if err != nil {
		r.err = err
		return r
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	r.from, _ = netip.ParseAddrPort(c.RemoteAddr().String()) // It is a UDP address.
	request, packet := stun.MustBuild(stun.TransactionID, stun.BindingRequest), make([]byte, 1500)
	for {
		_ = c.SetReadDeadline(time.Now().Add(resendAfter)) // fails only after Close, as Write does then
		_, err := c.Write(request.Raw)
		for err == nil {
			var n int
			if n, err = c.Read(packet); err != nil {
				break
			}
			if addr, ok := mappedAddress(packet[:n], request.TransactionID); ok {
				r.Addr, r.err = addr, nil
				return r
			}
			r.err = errGarbled
		}
		if ctx.Err() != nil {
			r.err = cmp.Or(r.err, errSilent)
			return r
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			r.err = cmp.Or(r.err, fmt.Errorf("%w: %w", errSilent, err))
			return r
		}
	}
}

// mappedAddress returns the address in the success response of a transaction.
func mappedAddress(packet []byte, transaction [stun.TransactionIDSize]byte) (netip.Addr, bool) {
	var mapped stun.XORMappedAddress
	response := stun.Message{Raw: packet}
	if response.Decode() != nil || response.Type != stun.BindingSuccess || response.TransactionID != transaction || mapped.GetFrom(&response) != nil {
		return netip.Addr{}, false
	}
	addr, ok := netip.AddrFromSlice(mapped.IP)
	return addr.Unmap(), ok
}
