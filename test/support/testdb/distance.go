package testdb

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// setUpTrips is what opening a connection takes beyond the one round trip on a test's socket: one each for TCP, the request for TLS and TLS,
// and two for SCRAM.
const setUpTrips = 5

// Distance puts a database far away, and counts the round trips to it. Its waits are sleeps of the client, so it works in virtual time.
type Distance struct {
	RTT time.Duration

	trips atomic.Int64
}

// Trips returns the number of round trips so far, on all connections.
func (d *Distance) Trips() int { return int(d.trips.Load()) }

// Dial connects to the database.
func (d *Distance) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	d.trips.Add(setUpTrips)
	select {
	case <-time.After(setUpTrips * d.RTT):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	conn, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), network, address) // a socket takes a deadline for one of the real clock
	if err != nil {
		return nil, err
	}
	return &farConn{Conn: conn, distance: d}, nil
}

// farConn takes a round trip for each first read after a write.
type farConn struct {
	net.Conn
	distance *Distance
	wrote    atomic.Bool
}

func (c *farConn) Write(b []byte) (int, error) {
	c.wrote.Store(true)
	return c.Conn.Write(b)
}

func (c *farConn) Read(b []byte) (int, error) {
	if c.wrote.Swap(false) {
		c.distance.trips.Add(1)
		time.Sleep(c.distance.RTT)
	}
	return c.Conn.Read(b)
}
