// Package cluster is the only way for anything but media to reach another node.
//
//	Records    a writer, an epoch, a few copies, a successor          records.go
//	Index      which nodes have something under a key                 index.go
//	Homes      where a key lives: a hash over the live nodes          homes.go
//	Feed       messages in order to another node, reliable or lossy   feed.go
//	           OrderedMethod: a request that does not overtake them   feed_method.go
//	Method     a request and its answer · Stream: both ways at once   method.go, stream.go
//	           Gather: asks all nodes, and names those that it lacks   gather.go
//	ConnMethod a stream of bytes, as a net.Conn                       conn.go
//	Observers  at which address a few other nodes see this one        observers.go
//	Live       who is there                                           members.go
//	──────────────────────────────────────────────────────────────────────────────────────
//	gRPC, on one stream of the mesh's QUIC socket for each peer and Service, opened when needed
//
// # Who is there
//
// A node is live while gossip lists it and it is not silent. Gossip takes many seconds to notice a failure, so nodes that matter are watched: those
// that owe an answer or have a media link, and those named to [Cluster.Watch]. A watched node is probed unless it has just been heard, and is gone after
// two seconds of silence (silence.go). Each node also keeps a link to two neighbours, and reports their silence to all members, which then probe for
// themselves (neighbours.go). [Cluster.HeardByOthers] tells a failed node from a failed path.
//
// # Where a key lives
//
// What needs exactly one owner, such as a room, has it from Raft. Everything else lives at the [Cluster.Homes] of its key. Two nodes can see different
// homes for a moment, so a home keeps only what its source can send again, which the source does at each [Change].
//
// What must last is in Raft, in the database, or in records that have a [RecordsConfig.Store] and are acknowledged after [Records.Commit].
//
// # Using it
//
// A feature makes a [Service] before the network runs, and gives it methods, streams, feeds and records. Messages are Go types: protobuf messages
// are sent as such, all others as JSON. Fields are only added, so that two releases in a row understand each other. A feature that exists many times,
// such as calls in each project, takes a [Service.Part] for each, and removes it again.
//
// # Goroutines
//
// [Cluster.Run] follows the members, and starts one goroutine for each probe. A feed has two for each peer that it has sent to within a minute, and one
// for each that sends to it. gRPC has a few for each connection, one for each request that is served, and a net.Conn has three. Records have one
// for each holder while copies move.
//
// # Limits
//
// They hold for each peer, so a node that floods, stalls or lies hurts only itself. [Limits] has those of a service, [FeedConfig] and [RecordsConfig]
// the others. Every request has a deadline.
package cluster
