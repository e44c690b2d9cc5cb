//go:build !linux

package rawtcp

import "net"

func wrap(c *net.TCPConn) net.Conn { return c }
