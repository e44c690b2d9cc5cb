package verdict

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Verdict names the cause of a bad stretch, and who suffered from it.
type Verdict struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Cause Cause     `json:"cause"`
	// Text says it in words, without the times: "Bob's upload lost 12 %; everybody heard Bob badly". It contains names that users chose.
	Text string `json:"text"`

	// Session and Identity are of the person with whom the cause lies. They are empty for a link or a node.
	Session  mesh.ParticipantID `json:"session,omitempty"`
	Identity mesh.Identity      `json:"identity,omitempty"`
	Node     mesh.NodeID        `json:"node,omitempty"`    // that was busy or failed, or whose clients had trouble together
	Regions  []mesh.Region      `json:"regions,omitempty"` // the two ends of a link
	// Affected are the sessions that suffered, first those that were nearest to the cause: for a node, its own. If the cause lies with a person,
	// it has at most 50 of the others. It is never nil.
	Affected []mesh.ParticipantID `json:"affected"`
}

// Cause is where the fault lay.
type Cause string

// The causes.
const (
	Upload        Cause = "upload"
	Download      Cause = "download"
	Connection    Cause = "connection" // Both directions of a client were bad or slow, or its media stopped or never began.
	Device        Cause = "device"
	NetworkChange Cause = "network_change"
	Link          Cause = "link"
	BusyNode      Cause = "busy_node"
	FailedNode    Cause = "failed_node"
	Limit         Cause = "limit" // A project has reached its limit of the bit rate.
	Refused       Cause = "refused"
	Unknown       Cause = "unknown"
)
