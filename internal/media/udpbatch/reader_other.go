//go:build !linux || (!amd64 && !arm64)

package udpbatch

import "net"

// Reader reads a socket, packet by packet on this system.
type Reader = PlainReader

// NewReader returns a reader for c.
func NewReader(c *net.UDPConn) (*Reader, error) { return NewPlainReader(c), nil }
