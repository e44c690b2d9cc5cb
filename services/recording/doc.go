// Package recording records rooms. The node that records takes part in the room as a hidden participant, and writes each source as it was published;
// the picture is composed by another process, while the call runs or after it.
//
//	Start ─▶ first home of the room ─▶ the recording's node: job ─▶ leg ─▶ track ─▶ storage ─▶ compose ─▶ outputs
//
// A recording is starting until it has a source, active while its leg runs, ending while it is uploaded and composed, and then complete, failed,
// aborted or at its limit. Only its node changes it. It is a record of package cluster, with copies on the disks of five homes of its room and
// of its successor, so that another node can go on:
//
//	nobody hears its node for 2 s      │ a successor begins the next leg, if it has a quorum, and names the gap
//	its node drains                    │ it names a successor, and records on until that one does
//	its node restarts                  │ it goes on from its folder, unless another node has
//	two nodes record it                │ the later leg wins; the composer uses both
//
// A request acts at once, and is acknowledged when a majority has stored its result (durable.go). A node that knows of a stop repeats it at a later
// leg that does not. A deleted recording leaves a tombstone. Copies and tombstones are kept for a week after the end, within which other nodes stand
// in for one that is lost (aftercare.go). A tombstone stays until the nodes of all legs confirm it (tombstone.go).
//
// A recording that has ended is kept by its last node. The cluster's index leads from an ID or a room to the nodes that have such recordings.
// One other node has a mirror of its entry, and without a shared storage of its files (mirror.go, mirrorsend.go). That
// serves it while its node is gone, and adopts it if the node stays away or has lost it (mirrorreview.go). A mirror
// follows the legs while they are written, and is whole before the end is announced (follower.go).
//
// The recording of a pinned room has its node, its successor and its copies in the room's regions.
//
// A recording belongs to the project of its room. Each project but the default one has a folder in the storage that no other can name (project.go).
//
// An output claims its path in the operator's storage before it is written (claim.go). Only the holder of the claim serves or deletes the files there.
//
// HLS for a CDN has a directory with a secret name (hls.go), which every node serves from a short-lived cache (origin.go),
// within the limits of the node and the project (outflow.go). That of links to watch keeps only its live window (link.go).
//
// The last node collects the earlier legs before it composes (legs.go), and fails a recording that lacks a part (shortfall.go).
// It makes that one whole when the part's node returns, however late (mend.go).
//
// A recording whose files are all delivered to the bucket of its request sheds its sources on all nodes,
// and so does one of a project that keeps only outputs (shed.go).
//
// While the storage has an old key, the nodes re-encrypt its files (rekey.go).
//
// # Entry points
//
// [New], [Service.Run]; [Service.In] gives the [Scope] that serves a project's requests, on any node; [Service.EraseIn],
// [Service.DeleteProject], [Service.Tally] and [Service.OnlyCopies] are for the recordings of this node.
// [Deps] holds the functions of the node.
//
// # Goroutines
//
//   - Run: takes over recordings of silent nodes. Beside it run expire, review, settle, discardTransient,
//     storeChanges, mendAll, shedAll, reviewMirrors, sendMirrors, rekeyAll, and those of package storage.
//   - job.run, one per recording of this node: writes all files of its leg twice a second, and waits for the upload and the composer. One more
//     waits for a live composer, one for the first commit, one reads how far the former leg got,
//     one copies the earlier legs, one sends the mirror, and one deletes the old sources of a link.
//
// # Units and limits
//
// A node has at most maxOpen recordings that have not ended, of all projects together. It lists maxListed of each project that have, unless they
// expire; older ones stay in the storage.
//
// # References
//
// The format: package timeline. States and requests: livekit_egress.proto of github.com/livekit/protocol.
package recording
