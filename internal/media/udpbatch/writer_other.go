//go:build !linux || (!amd64 && !arm64)

package udpbatch

import "net"

// Writer sends messages on a socket, packet by packet on this system.
type Writer = PlainWriter

// NewWriter returns a writer for c.
func NewWriter(c *net.UDPConn) (*Writer, error) { return NewPlainWriter(c), nil }
