//go:build !linux || (!amd64 && !arm64)

package udpbatch

import (
	"errors"
	"net"
)

// NewQuiet is not supported on this system: use the group.
func NewQuiet([]*net.UDPConn, int) (*Quiet, error) { return nil, errors.ErrUnsupported }
