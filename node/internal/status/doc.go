// Package status tells operators and load balancers how a node and its mesh are doing.
//
//   - [Readiness] decides whether the node can serve clients and applications.
//   - [Reporter] describes the node and the mesh, for the status API and the console.
//   - [Diagnostics] collects the warnings of all components.
//   - [Activity] gathers the uses of API keys and the deliveries of webhooks.
//   - [Sampler] takes the samples of the node's history, for the planner.
//
// It has no goroutines.
//
// # The console
//
// The page sends its requests to the node that served it, and that node asks the others. So the admin token is never
// sent to an address from gossip. Ten consoles open at a node cost as much as one. For each link, the page combines the
// figures of the sending and the receiving node.
//
// # Known limits
//
//   - Nodes do not share the answers for their consoles: each node with an open console asks all others. A console
//     lists at most 200 participants of a room per node, and only counts the others.
//   - The console shows a link as suspect for a second after 150 ms of silence, which a busy machine can cause.
package status
