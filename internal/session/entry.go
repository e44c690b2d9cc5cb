package session

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Sample describes a participant's connection during the span that ends At. No sample is taken during an outage.
//
// It is stored with the precision of block.go: times to a tenth of a second, shares to a thousandth, bit rates to one per cent.
type Sample struct {
	At     time.Time `json:"at"`
	SpanMs int       `json:"span_ms"`
	RTTMs  int       `json:"rtt_ms"` // between the client and its node; 0 if unknown
	Up     Direction `json:"up"`     // from the client to its node
	Down   Direction `json:"down"`   // from its node to the client
	Path   Path      `json:"path,omitzero"`
	Node   NodeLoad  `json:"node"`
	MOS    float64   `json:"mos"` // 1 to 4.5: the rating of the worst that it sent or received
}

// From returns the beginning of the span.
func (s *Sample) From() time.Time { return s.At.Add(-time.Duration(s.SpanMs) * time.Millisecond) }

// Direction describes the media in one direction between a client and its node.
type Direction struct {
	// Loss is the share of packets lost between the two, before repair. It leaves out what was lost on the way to the node.
	Loss     float64 `json:"loss"`
	JitterMs int     `json:"jitter_ms"`
	Kbps     int     `json:"kbps"`
	// Layer and Wanted are of the video that falls shortest of what is wanted, or else of the largest.
	Layer    Layer `json:"layer"`
	Wanted   Layer `json:"wanted"`
	FPS      int   `json:"fps"`       // of that video
	FrozenMs int   `json:"frozen_ms"` // of the camera that stood still for longest, although it was wanted and not muted
}

// Layer is the size of a video among those that its publisher sends.
type Layer int

// The layers. A video with one size has High.
const (
	NoVideo Layer = iota
	Low
	Medium
	High
)

// Path is the worst of the ways by which the sources that a participant receives come to its node. It is zero if all are published there.
type Path struct {
	From       mesh.Region `json:"from"`          // the region of the source
	Via        mesh.Region `json:"via,omitempty"` // the region of a relay
	RTTMs      int         `json:"rtt_ms"`
	Loss       float64     `json:"loss"`       // before repair
	Unrepaired float64     `json:"unrepaired"` // after repair
	FrozenMs   int         `json:"frozen_ms"`  // the time for which the link carried nothing, or withheld media for lack of bandwidth
}

// NodeLoad describes the participant's node.
type NodeLoad struct {
	CPU     float64 `json:"cpu"`      // the share of its processors that it used
	StallMs int     `json:"stall_ms"` // the time for which it was ready to work, but did not run
}

// Event is something that happened to a participant.
type Event struct {
	At       time.Time `json:"at"`
	Kind     EventKind `json:"kind"`
	Detail   string    `json:"detail,omitempty"`
	LastedMs int       `json:"lasted_ms,omitempty"`
}

// End returns the end of an event that lasted.
func (e *Event) End() time.Time { return e.At.Add(time.Duration(e.LastedMs) * time.Millisecond) }

// EventKind says what happened, and what an event's Detail means.
type EventKind string

// The kinds of events. A node of a later release may name others.
const (
	Joined         EventKind = "joined"
	Connected      EventKind = "connected"       // Media is up. Detail: "udp" or "tcp".
	Published      EventKind = "published"       // Detail: the type of source, such as "camera".
	Unpublished    EventKind = "unpublished"     // Detail: the type of source.
	Muted          EventKind = "muted"           // Detail: the type of source.
	Unmuted        EventKind = "unmuted"         // Detail: the type of source.
	MutedByServer  EventKind = "muted_by_server" // A host or the server API has caused the Muted that follows. Detail: the type of source.
	Refusal        EventKind = "refusal"         // only event of a refused join; Detail: what the client was told
	PublishRefused EventKind = "publish_refused" // Detail: the type of source and the reason, such as "camera: not allowed".
	NoCodec        EventKind = "no_codec"        // No codec is enabled for a kind of track that the client may publish. Detail: "audio" or "video".
	Disconnected   EventKind = "disconnected"
	Reconnected    EventKind = "reconnected"     // The client has resumed its signalling at the same node.
	NetworkChanged EventKind = "network_changed" // Its media comes from another address.
	Moved          EventKind = "moved"           // first event of each leg but the first; Detail: the former node
	Paused         EventKind = "paused"          // A video that it receives is paused for lack of bandwidth, and none was before. Detail: ProjectLimit, Ceiling or none.
	Resumed        EventKind = "resumed"         // No video is paused any more.
	OverCeiling    EventKind = "over_ceiling"    // It sends more than its bitrate ceiling, so video of it is dropped.
	WithinCeiling  EventKind = "within_ceiling"  // No video of it is dropped any more.
	Direct         EventKind = "direct"          // It gets the other's media on a direct path, of which samples say nothing.
	DirectEnded    EventKind = "direct_ended"
	// NodeLost means that a node which had participants of the room has failed. At is when it was last heard. Detail: that node.
	NodeLost EventKind = "node_lost"
	// NodeUnreachable repeats a NodeLost with its length, when that node is heard again or the leg ends.
	NodeUnreachable EventKind = "node_unreachable"
	// Stall is a pause of the "uplink" that is too short for an outage, or one of the "downlink" alone. It is written when it is over.
	Stall EventKind = "stall"
	// Outage means that nothing came from the client from At on. It is written when it is over, so it follows later entries, and may begin
	// before its leg. Detail: NetworkChanged, NodeLost or NeverConnected, if that is known to be the cause.
	Outage  EventKind = "outage"
	Ended   EventKind = "ended"   // last event of a leg; Detail: the Reason
	Dropped EventKind = "dropped" // The block has too many events, and lacks those that follow.
)

// ProjectLimit is the detail of a pause that the project's limit of the bit rate has caused.
const ProjectLimit = "project_limit"

// Ceiling is the detail of a pause that the participant's bitrate ceiling has caused.
const Ceiling = "ceiling"
