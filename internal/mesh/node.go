package mesh

import "net/netip"

const (
	// Protocol is what nodes of this release announce. It grows when others have to know what a node can do.
	// From 3, a node copies the legs of recordings, knows links that record, and has the key-value store.
	Protocol = 3
	// MinProtocol is that of release 0.4, the oldest that works in one mesh with this one.
	MinProtocol = 2
)

// NodeInfo is what a node announces about itself through gossip. Encoded, it has at most 512 bytes.
type NodeInfo struct {
	ID     NodeID
	Region Region
	Zone   string // failure domain inside the region; may be empty

	MeshAddr  netip.AddrPort // UDP address and port for other nodes
	ClientURL string         // base URL of this node alone: ws://host:port or wss://host[:port]

	SharedURL   string // base URL that leads to this node and to others; may be empty. See URLs.
	RegionNames bool   // SharedURL has the name of the mesh's zone, and the names of regions in it work too

	IPv4, IPv6 netip.Addr // addresses for clients, published in DNS; each may be unset
	NameServer bool       // answers DNS for the mesh's zone

	Latitude  float64 // degrees, −90 to 90, north positive
	Longitude float64 // degrees, −180 to 180, east positive

	Load     Load
	Version  string // software version, semver
	Draining bool   // accepts no new participants
	Failing  bool   // has found that it serves clients badly

	RaftCluster string // ID of the Raft group this node knows of; empty until it knows one

	Issuer    bool // signs certificates of other nodes
	Ephemeral bool // its disk ends with it

	Incarnation uint64 // identifies the node's process
	Protocol    uint32 // see the constant
}

// Load is the load that a node reports.
type Load struct {
	CPU           float64 // share of all cores in use, 0 to 1
	EgressBitrate uint64  // bits per second sent to clients and nodes
	Participants  uint32  // participants attached now
	Capacity      uint32  // maximum number of participants; 0 if not stated
	Calls         uint32  // calls that ring or are active, and that the node decides
	Unstored      uint32  // calls that it decides, and that have ended and wait for the database
}
