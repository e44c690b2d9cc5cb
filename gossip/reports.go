package gossip

import (
	"bytes"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A report is a datagram of a gossip connection that memberlist does not see, so its sender is known from the connection's certificate:
//
//	+-----+---------+---+---------+---+-----+
//	| 200 | node ID | 0 | node ID | 0 | …   |
//	+-----+---------+---+---------+---+-----+
//
// Further zeros make it long enough for a restarted receiver to reset the connection (RFC 9000 §10.3).
const (
	reportType     = 200 // memberlist's types are 0 to 13, and 244.
	maxReported    = 16  // So many IDs fit a packet.
	minReportBytes = 42
)

// Report tells all members at once that some nodes have stopped answering. It does not block, and a report can be lost. Membership stays as it is.
func (g *Gossip) Report(nodes []mesh.NodeID) {
	members := g.Members()
	for some := range slices.Chunk(nodes, maxReported) {
		b := encodeReport(some)
		for _, m := range members {
			if m.ID != g.transport.self && !slices.Contains(nodes, m.ID) {
				_, _ = g.transport.WriteToAddress(b, memberlist.Address{Addr: m.MeshAddr.String(), Name: string(m.ID)}) // The address is valid.
			}
		}
	}
}

// HandleReports has f called for the reports of other nodes. f must not block. Call HandleReports before the network runs.
func (g *Gossip) HandleReports(f func(by mesh.NodeID, nodes []mesh.NodeID)) { g.transport.onReport = f }

func encodeReport(nodes []mesh.NodeID) []byte {
	b := []byte{reportType}
	for _, id := range nodes {
		b = append(append(b, id...), 0)
	}
	return append(b, make([]byte, max(minReportBytes-len(b), 0))...)
}

// decodeReport returns the valid IDs in a report. ok is false for any other packet.
func decodeReport(b []byte) (nodes []mesh.NodeID, ok bool) {
	if len(b) == 0 || b[0] != reportType {
		return nil, false
	}
	for name := range bytes.FieldsFuncSeq(b[1:], func(r rune) bool { return r == 0 }) {
		if id, err := mesh.ParseNodeID(string(name)); err == nil && len(nodes) < maxReported {
			nodes = append(nodes, id)
		}
	}
	return nodes, true
}
