package config

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// emulatedDelays has the one-way delays of mesh.emulated_delays, by the mesh address of the other node.
type emulatedDelays map[netip.AddrPort]time.Duration

// wrap is node.MeshConfig.WrapSocket.
func (d emulatedDelays) wrap(pc net.PacketConn) (net.PacketConn, error) {
	conn := testnet.NewDelayConn(pc, uint64(time.Now().UnixNano()))
	for to, delay := range d {
		if err := conn.Set(to, testnet.Link{Delay: delay}); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("mesh.emulated_delays: %w", err)
		}
	}
	return conn, nil
}
