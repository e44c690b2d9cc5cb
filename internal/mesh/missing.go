package mesh

import "time"

// Missing is a node whose part an answer lacks.
type Missing struct {
	Node     NodeID    `json:"node"`
	Problem  string    `json:"problem"`
	LastSeen time.Time `json:"last_seen,omitzero"` // set if the node is down, and no member any more
}
