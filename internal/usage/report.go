package usage

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Report is the answer of GET /v1/usage.
type Report struct {
	Time    time.Time          `json:"time"`
	Nodes   []Node             `json:"nodes"`   // all members of the mesh
	Regions map[string]History `json:"regions"` // merged from the nodes that have answered

	Missing []mesh.Missing `json:"missing,omitempty"` // nodes that are down, and so not among Nodes
}

// Lacking returns the nodes whose histories the report lacks. Those that are down have only an ID and a problem.
func (r *Report) Lacking() (nodes []Node) {
	for _, n := range r.Nodes {
		if n.Problem != "" {
			nodes = append(nodes, n)
		}
	}
	for _, m := range r.Missing {
		nodes = append(nodes, Node{ID: string(m.Node), Problem: m.Problem})
	}
	return nodes
}

// Node is a member of the mesh.
type Node struct {
	ID        string  `json:"id"`
	Zone      string  `json:"zone,omitempty"`
	Version   string  `json:"version"`
	Latitude  float64 `json:"latitude"`
	Longitude float64 `json:"longitude"`
	Draining  bool    `json:"draining,omitempty"`
	Capacity  uint32  `json:"capacity,omitempty"` // its limits.participants
	Problem   string  `json:"problem,omitempty"`  // why its history is missing; then Machine has only the region
	Machine
}

// Add adds a node with what its Collector.Encode has returned. The text is ignored if the node has a Problem.
func (r *Report) Add(n Node, text []byte) {
	if n.Problem == "" {
		if s, err := Decode(text); err != nil {
			n.Problem = err.Error()
		} else {
			if r.Regions == nil {
				r.Regions = map[string]History{}
			}
			h, known := r.Regions[n.Region]
			if !known {
				h = NewHistory()
			}
			s.forget(DayOf(r.Time))
			h.Merge(s.History)
			s.Region = n.Region // The node's certificate vouches for that.
			r.Regions[n.Region], n.Machine = h, s.Machine
		}
	}
	r.Nodes = append(r.Nodes, n)
}
