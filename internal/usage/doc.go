// Package usage keeps a short history of a node's load, from which `meridian plan --from` makes a scenario and a forecast.
//
//	node ── Sample, four times a minute ──▶ Collector ──▶ History ──▶ data_dir/usage.json
//	                                                         └─ survey ─▶ Merge, for each region ─▶ GET /v1/usage
//
// A history has two kinds of figures. A [Level] is that of the node's whole region, as gossip tells it. So a peak is one that the nodes had
// at the same time, and it outlives the nodes that are scaled away. [Sums] describe the node's own clients. Neither has a name of a
// person or a room, or an address.
//
// # Entry points
//
//   - [NewCollector], [Collector.Run], [Collector.Encode]: a node's history. [Decode] reads it.
//   - [History.Add] and [History.Merge] are pure.
//
// # Goroutines
//
// Collector.Run, which takes the samples and writes the file.
//
// # Units and limits
//
// Days and hours count from 1970 in UTC. A history has the hours and sums of today and the seven days before, and the peaks of 92 days:
// some 40 kB, whatever the size of the mesh. A crash loses at most ten minutes. A visit shorter than [Interval] may be missed.
package usage
