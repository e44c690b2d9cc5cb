// Package chaos causes faults in a mesh of real processes under a running call, measures the gaps in its media, and checks what must hold.
//
//	host "home"   a caller with the client helper ─────────────────────▶ victim ═╗
//	              a caller with the plain SDK ──▶ host "app": one name ─▶ victim  ║ mesh
//	host "away"   two callers with the plain SDK ─▶ the same way ─▶ other nodes ═╝
//	host "app"    also takes webhooks and uploads, rings a user, records the call, and asks every node for its status
//
// Each trial has a room of its own, which the victim owns. It ends when the mesh is whole and everybody hears and sees everybody. The
// seed chooses victims and moments, and the faults of a random schedule. A drain or an upgrade during which the machine itself stalls for more than
// 20 ms is repeated, up to three times. Its gaps are reported apart, and its violations count.
//
// With Config.Native all four callers use LiveKit's Rust SDK and the one name: one at home has a single peer connection, and the other has two.
//
// # What is checked
//
//   - No two nodes name different owners for a room and epoch.
//   - No frame arrives twice at a caller. Browsers discard a packet that comes again under the same numbers, so this counts renumbered ones.
//     A run of pictures does not count: a node replays them from the latest keyframe to restore a video. Native callers see no encoded frames, and count none.
//   - After the fault all nodes and callers know the same participants, each once, and all media flows, within wholeWithin.
//   - Every participant has one event for joining, and one for leaving that is not early. Further pairs are allowed only if callers saw somebody leave.
//   - Every call that was accepted rings once. Every recording completes once, with its file in the bucket; on a full disk it fails once.
//   - At the end no node has rooms, participants or flows, or many more goroutines than during the first call.
//   - With Config.Diagnose, each gap over two seconds lies in a verdict, nine in ten in one that names the fault, and a call without a fault has none.
//
// # Verdicts
//
// [RunVerdicts] uses the same mesh to check what the nodes say of a bad call. Three callers with the plain SDK and full media stay in one room, and
// each fault follows when the call has recovered from the last. Then the HTTP API must have one verdict for each fault, and no other.
//
//	host "home"     Alice ─▶ node 1, which keeps the database ═╦══ between the regions ══ node 2 ◀─ Bob   host "away"
//	host "office"   Carol ─▶ node 3 ═══════════════════════════╝
//
// # Random runs
//
// [RunRandom] needs no browser. It runs the workload, the overlapping faults and the checker of package internal/sim on real processes.
//
// # Entry points
//
// [Run] with a [Config]; [Faults], [NativeFaults]; [WriteTable], [WriteFigure]. [RunVerdicts] with a [VerdictConfig]; [Scenes]; [VerdictReport].
//
// # Goroutines
//
// Those of package stage and of a machine.Watchdog; one that polls each node, one for the inbox, two for each connection by the name, and those of the webhook server and the bucket. Run waits for them.
//
// # Units and limits
//
// Times in reports are milliseconds. Without a fault there are 20 ms between two packets of sound, and 50 between two pictures. Needs what
// package stage needs, Node, and Chromium or for a native run the packages of test/sdk.
package chaos
