// Package broadcast lets anybody with a link watch a room: by WebRTC up to the link's number of viewers, and by HLS beyond it.
//
//	viewers ─▶ any node: the link's status, a second old at most ─▶ the link's home: a station ─┬─▶ the room: notice, roster
//	                                                                                            ├─▶ the live HLS egress
//	hosts ───▶ any node ─▶ the database ◀───────────────────────────────────────────────────────┘
//
// A node asks the home once a second, however many viewers ask the node (cache.go). Nothing runs for a link that nobody looks at, and no viewer opens
// a room or keeps it open.
//
// # The station
//
// The home enters the room as a recorder that takes no media. That tells everybody in it, under the room's consent policy, and viewers get only the
// sources of those who may be recorded. The station gives out places for WebRTC: a place is a viewer in the room's roster, or a reservation for one
// (places.go). HLS runs while half of the places are taken or a viewer wants it. Viewers of HLS reach a CDN and not the nodes, so a sample of them
// reports (audience.go). Nothing of HLS is kept. A link that is to keep a copy starts an ordinary recording (copy.go).
//
// # When nodes fail
//
// A station keeps nothing that its successor cannot find in the roster, or in the next question of a node. The successor removes the
// latest viewers if lost reservations have let in too many. While the database is away, links that any node knows go on, and none can be changed.
//
// # Entry points
//
// [New], [Service.Run]. For hosts [Service.Create], [Service.List], [Service.Change], [Service.Withdraw]; for viewers [Service.Look],
// [Service.Reserve], [Service.Report]; for rooms [Service.Ended].
//
// # Goroutines
//
// Run, one for each link whose status is being fetched, and up to four for each station: they follow the room, the link,
// HLS and the copy.
//
// # Units and limits
//
// A room has at most maxRoomLinks working links, and a project maxProjectLinks. A node remembers maxCached links. Rows are deleted keptFor after they
// were made, and until then an ended link is told from a wrong one.
package broadcast
