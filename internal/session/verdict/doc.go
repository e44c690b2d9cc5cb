// Package verdict finds the bad stretches in the timelines of a room, and says in words what caused each.
//
// One fault shows in many places. So causes are tried in this order, and each takes the symptoms that it explains away from the later ones:
//
//	cause                 found by                                        explains
//	failed node           events, and legs that end without a reason      its clients' outages, the links to its region
//	busy node             stalls, or loss for most clients at full load   all symptoms of its clients, the links to its region
//	link                  heavy or unrepaired loss, standstill, detour    reduced video behind it
//	outage, new network   events, also across two sessions of a person    all symptoms of that client
//	upload, download      loss, a stall, or reduced or paused video       that client's round trip, frames and reduced video
//	connection            loss in both directions, a swollen round trip   the same
//	device                few frames, or a frozen camera
//	unknown               a bad opinion score
//
// Each also explains the bad scores of those who received the media, and what is left of its symptoms while bandwidth estimates recover. If most
// clients of a node have trouble with their connections from the same moment on, they get one verdict together.
//
// # Entry points
//
// [Judge] is the only one. thresholds.go has the limits with their reasons, and stretch.go finds the beginning and end of a fault.
//
// # Goroutines
//
// None, and no clock.
//
// # Units and limits
//
// The cost grows with the number of samples and events. Times are exact to about the span of a sample, and the nodes' clocks may differ by a second or
// two. A timeline does not say whose media its participant received, so the listeners of a person are all who received media at the time. A
// narrow download or a detour ends when the node notices that it is over, which may be later than the end of the fault.
package verdict
