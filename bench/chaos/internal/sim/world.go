package sim

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The settings that a World gives every node.
const (
	Key              = "simkey"
	Secret           = "simsecret-simsecret-simsecret-32ch" // #nosec G101 -- of a mesh that nothing else reaches; also its admin token and seal key
	DrainDeadline    = 10 * time.Second
	EmptyTimeout     = 2 * time.Minute // of rooms
	DepartureTimeout = 5 * time.Second
)

// World runs nodes in a network. The application has a host of its own there, which always reaches all nodes.
type World interface {
	Start(Machine) (Process, error)
	// Addr returns the HTTP address of a slot.
	Addr(slot int) netip.AddrPort
	// SetLink changes one direction between two slots.
	SetLink(from, to int, l testnet.Link) error

	// These methods open the application's sockets.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	ListenTCP() (net.Listener, error)
	ListenUDP() (net.PacketConn, error)
}

// Machine describes a node to start. Slot 0 may found the mesh and has no seeds; the others have the fixed nodes as their seeds.
type Machine struct {
	Slot       int
	ID         mesh.NodeID
	Region     mesh.Region
	Autoscaled bool
	Previous   bool // runs the last release
	DataDir    string
	Recordings string // directory that all nodes share
	Webhook    string // URL
}

// Process is a running node.
type Process interface {
	// Kill ends the node without any shutdown code, and waits for that.
	Kill()
	// Freeze calls save while the node writes nothing.
	Freeze(save func())
	Pause()
	Resume()
	// Terminate begins a graceful shutdown.
	Terminate()
	Done() <-chan struct{}
	// Said returns why the node has ended.
	Said() string
}
