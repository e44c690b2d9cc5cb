package api

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Status is the answer of GET /v1/status: the mesh as one node sees it. With ?project= it has only the rooms and flows of that project.
type Status struct {
	Node      mesh.NodeID     `json:"node"`
	Region    mesh.Region     `json:"region"`
	Version   string          `json:"version"`
	Time      time.Time       `json:"time"`
	UptimeSec float64         `json:"uptime_seconds"`
	Draining  bool            `json:"draining"`
	Warnings  []string        `json:"warnings,omitempty"` // problems that need an operator although the node works, with the solution
	Ownership OwnershipStatus `json:"ownership"`
	Nodes     []NodeStatus    `json:"nodes"` // including this node
	Links     []LinkStatus    `json:"links"` // of this node
	Rooms     []RoomStatus    `json:"rooms"` // known to this node

	PublicAddresses []PublicAddress `json:"public_addresses,omitempty"` // that this node has found, IPv4 first
	Redundancy      *Redundancy     `json:"redundancy,omitempty"`       // absent if the node's release does not report it
	Backups         *Backups        `json:"backups,omitempty"`          // likewise
	Database        *DatabaseStatus `json:"database,omitempty"`         // absent with PostgreSQL, and before its first use

	// UnmirroredRecordings are the ended ones that no other live node has. Absent if there is none.
	UnmirroredRecordings RecordingCount `json:"unmirrored_recordings,omitzero"`
}

// RecordingCount is a number of recordings, and their size.
type RecordingCount struct {
	Count int   `json:"count"`
	Bytes int64 `json:"bytes"`
}

// DatabaseStatus says which nodes have the embedded database.
type DatabaseStatus struct {
	Leader mesh.NodeID   `json:"leader"` // as last known
	Voters []mesh.NodeID `json:"voters"` // a majority of them has each acknowledged write
	Copies []mesh.NodeID `json:"copies"` // the voters, and the nodes that get the writes without a vote
}

// Redundancy says which nodes the mesh has lost, and which it cannot afford to lose.
type Redundancy struct {
	// FailureTolerance is how many more voters can fail without the loss of the quorum, or of the database's.
	FailureTolerance int `json:"failure_tolerance"`
	// Missing has the nodes that have left within a month, unless they are revoked, or were ephemeral and held nothing.
	Missing []NodeDuties `json:"missing"`
	// SinglePointsOfFailure has the live nodes whose loss would stop something, or lose it.
	SinglePointsOfFailure []NodeDuties `json:"single_points_of_failure"`
}

// NodeDuties is a node, and what the mesh lacks without it.
type NodeDuties struct {
	Node     mesh.NodeID `json:"node"`
	LastSeen time.Time   `json:"last_seen,omitzero"` // of a missing node, if known
	Database bool        `json:"database,omitempty"` // the embedded database needs it
	Issuer   bool        `json:"issuer,omitempty"`   // it has an intermediate CA, and no other live node has
	Quorum   bool        `json:"quorum,omitempty"`   // it is live, and the quorum needs its vote

	// Holds says all that in words, and what is lost with its disk.
	Holds string `json:"holds,omitempty"`

	Ephemeral bool `json:"ephemeral,omitempty"` // it is missing, and was autoscaled
}

// PublicAddress is an address at which the Internet sees the answering node.
type PublicAddress struct {
	Address string    `json:"address"`
	Source  string    `json:"source"` // the witnesses, and why the node believes them
	Since   time.Time `json:"since"`
}

// OwnershipStatus is the state of the Raft group that assigns rooms to owners.
type OwnershipStatus struct {
	State   string        `json:"state"`  // "leader", "follower", "candidate", "watcher", "none"
	Leader  mesh.NodeID   `json:"leader"` // empty when there is none
	Term    uint64        `json:"term"`
	Applied uint64        `json:"applied"` // index of the last log entry applied here
	Voters  []mesh.NodeID `json:"voters"`
	// WaitsFor describes what this node waits for while there is no leader.
	WaitsFor string `json:"waits_for,omitempty"`
}

// NodeStatus is one node of the mesh.
type NodeStatus struct {
	ID            mesh.NodeID `json:"id"`
	Region        mesh.Region `json:"region"`
	Zone          string      `json:"zone,omitempty"`
	URL           string      `json:"url"`
	MeshAddr      string      `json:"mesh_addr"`
	Version       string      `json:"version"`
	Latitude      float64     `json:"latitude"`
	Longitude     float64     `json:"longitude"`
	State         string      `json:"state"` // "alive", "suspect", "left", "dead"
	Draining      bool        `json:"draining"`
	Ephemeral     bool        `json:"ephemeral,omitempty"` // its disk ends with it
	Failing       bool        `json:"failing,omitempty"`   // it serves clients badly
	CPU           float64     `json:"cpu"`                 // share of all processors, 0 to 1
	EgressBitrate uint64      `json:"egress_bits_per_second"`
	Participants  uint32      `json:"participants"`
	Capacity      uint32      `json:"capacity"` // 0: not limited
	RTTMs         float64     `json:"rtt_ms"`   // from the answering node; 0: unknown
}

// LinkStatus is the link between the answering node and another.
type LinkStatus struct {
	Peer               mesh.NodeID `json:"peer"`
	State              string      `json:"state"` // "up", "suspect", "down", "connecting"
	RTTMs              float64     `json:"rtt_ms"`
	Loss               float64     `json:"loss"`          // share of media packets lost before repair, 0 to 1
	ResidualLoss       float64     `json:"residual_loss"` // share lost after repair, 0 to 1
	Lanes              int         `json:"lanes"`
	SendBitrate        uint64      `json:"send_bits_per_second"`
	ReceiveBitrate     uint64      `json:"receive_bits_per_second"`
	PacketsSent        uint64      `json:"packets_sent"`
	PacketsReceived    uint64      `json:"packets_received"`
	VideoBytesSent     uint64      `json:"video_bytes_sent"`
	VideoBytesReceived uint64      `json:"video_bytes_received"`
	PacketsDropped     uint64      `json:"packets_dropped"` // deliberately, before sending
	// The capacity of the path to the peer.
	RateState string       `json:"rate_state"`                         // "unlimited" until the path has been full once, then "limited", or "shared" if other traffic keeps it full
	Estimate  uint64       `json:"estimate_bits_per_second,omitempty"` // absent if unlimited
	QueueMs   float64      `json:"queue_ms"`                           // delay caused by the queue on the path
	Withheld  int          `json:"withheld_flows"`                     // flows that are reduced or paused because of the limit
	Flows     []FlowStatus `json:"flows"`
}

// FlowStatus is a source that is sent over a link.
type FlowStatus struct {
	Room      mesh.RoomName `json:"room"`
	Project   mesh.Project  `json:"project,omitempty"` // absent for the default project
	Source    mesh.SourceID `json:"source"`
	Direction string        `json:"direction"`           // "send" or "receive"
	Kind      string        `json:"kind"`                // "audio" or "video"
	Origin    mesh.NodeID   `json:"origin,omitempty"`    // the node that the source is published on; empty if not known here
	Encodings []string      `json:"encodings,omitempty"` // empty for a standby flow
}

// RoomStatus is a room as the answering node knows it.
type RoomStatus struct {
	Name         mesh.RoomName       `json:"name"`
	Project      mesh.Project        `json:"project,omitempty"` // absent for the default project
	ID           mesh.RoomID         `json:"id"`
	Owner        mesh.NodeID         `json:"owner"` // empty while provisional
	Epoch        uint64              `json:"epoch"`
	Version      uint64              `json:"version"`
	Provisional  bool                `json:"provisional"`
	CreatedAt    time.Time           `json:"created_at"`
	Participants []ParticipantStatus `json:"participants"`

	// The room's own bitrate ceilings; absent if it has none.
	SubscriberKbit uint32 `json:"subscriber_kbit,omitempty"`
	PublisherKbit  uint32 `json:"publisher_kbit,omitempty"`
}

// ParticipantStatus is one participant of a room.
type ParticipantStatus struct {
	ID       mesh.ParticipantID `json:"id"`
	Identity mesh.Identity      `json:"identity"`
	Name     string             `json:"name,omitempty"`
	Role     string             `json:"role,omitempty"` // "recorder", "agent" or "hidden"; empty for a person whom the others see
	Node     mesh.NodeID        `json:"node"`
	Region   mesh.Region        `json:"region"`
	State    string             `json:"state"` // "joining", "joined", "active", "disconnected"
	JoinedAt time.Time          `json:"joined_at"`
	Sources  []SourceStatus     `json:"sources"`

	Reception *ReceptionStatus `json:"reception,omitempty"` // only in /debug/rooms/{name}, for participants on the answering node
}

// ReceptionStatus describes the media sent to a client in the last seconds.
type ReceptionStatus struct {
	Estimate int64                `json:"estimate_bps,omitempty"` // available bandwidth; absent if the client sends no feedback
	Used     int64                `json:"used_bps,omitempty"`     // bandwidth in use
	Wish     int64                `json:"wish_bps,omitempty"`     // bandwidth needed for everything the client wants
	QueueMs  float64              `json:"queue_ms"`               // recent delay caused by queues on the path
	Loss     float64              `json:"loss"`                   // recent share of packets lost
	State    string               `json:"state"`                  // of the bandwidth estimation: "steady", "draining", "probing", "shared" or "blind"
	Sources  []SubscriptionStatus `json:"sources"`
}

// SubscriptionStatus is a source that a client is subscribed to.
type SubscriptionStatus struct {
	Source   mesh.SourceID `json:"source"`
	Encoding int           `json:"encoding"`         // −1: none
	Limit    int           `json:"limit"`            // best encoding that the bandwidth allows; −1: none
	Temporal uint8         `json:"temporal_limit"`   // highest temporal layer that the bandwidth allows; 255: all
	Paused   bool          `json:"paused,omitempty"` // for lack of bandwidth
}

// SourceStatus is a published source.
type SourceStatus struct {
	ID       mesh.SourceID `json:"id"`
	Kind     string        `json:"kind"` // "audio" or "video"
	Type     string        `json:"type"` // "camera", "microphone", "screen_share", "screen_share_audio", "unknown"
	MIMEType string        `json:"mime_type"`
	Muted    bool          `json:"muted"`
	Watchers int           `json:"watchers"` // subscribers on the answering node
}

// RoomDetail is the answer of GET /debug/rooms/{name}: a room, and its flows on the links of the answering node.
type RoomDetail struct {
	Node  mesh.NodeID  `json:"node"`
	Room  RoomStatus   `json:"room"`
	Links []LinkStatus `json:"links"` // links with flows of this room, without their other flows
}
