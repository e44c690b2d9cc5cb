// Package media in detail: why packets are forwarded the way they are, and what is not done well yet. Package bwe has the estimate.
//
// # Packets gather
//
// Waking up costs more than forwarding. On an idle node, readers let packets gather for 1.5 to 2 ms and workers begin rounds
// 1.5 ms apart; that is most of the median delay. A busy node adds up to 3 ms to both (package gather). That saves a fifth of the
// processor time with microphones and a tenth in small rooms, and adds 1.3 to 3 ms to the median. With one camera it saves little,
// so neither reports nor clients whose packets are far apart count as load (mergeWithin). Packets of other nodes are read at once and
// gather at the workers, because a link would take their wait for a queue on its path.
//
// All runs of packets are read before a reader rests, else packets are lost. So is the rest of a frame that is just arriving.
// Clients' packets come to sockets that Go's poller does not know, because the poller wakes a thread for each packet.
// Reports share those sockets with media. A socket of their own, read every 5 ms, would save 4 % at most with one camera, and
// cost every other load a further system call for each read.
//
// Each worker has a socket of its own in the group that shares the address, because writes to one socket take turns in Go. A
// client has one worker, so its packets stay in order. While a socket's buffer is full its worker waits, 50 ms at most, and
// clients' queues drop their oldest.
//
// Media waits behind whatever else the node does at once. Of something periodic ask how long its longest turn is, not how much it
// takes in sum.
//
// # Memory is cold
//
// After a pause of some milliseconds a client's state has left the processor's cache, and waiting for memory costs more than
// computing. So readers and workers load the memory of the next client while they serve the present one (prefetch.go), which saves a
// sixth of the processor time. What a packet newly touches belongs in those lists; leaving it out costs time and nothing else. In a
// profile of 'perf record -C' it shows as a single line of source with half a percent or more.
//
// The node does not ask for huge pages: in small rooms they save up to a tenth of the time and take a tenth more memory. MADV_COLLAPSE of
// only the heap's dense ranges takes less, but holds up packets for 10 ms at each range where a hypervisor must first provide the memory.
//
// # Keyframes
//
// Pictures begin in the past: a client that joins, switches up or lost its picture gets the newest keyframe and what came since,
// in portions, because 500 packets at once overflow a socket's buffer or a router's queue. Timestamps of the past are a
// millisecond apart, else a browser takes three seconds of frames in one burst for three seconds of delay.
//
// Publishers are asked once in 5.2 s for all who begin, and a request takes along every encoding that was not asked for in the
// last 2.6 s. libwebrtc ignores requests within 300 ms of the last, so four may follow each other like that, and one a second is
// the average. A client that asked for packets since its latest keyframe has a loss to show and is believed at once; one without
// is believed once in five seconds. Where many watch (16 on a node, or five who joined within two seconds), a client that wants
// another picture size waits for the keyframe of those who join, 5 s at most, since all others would pay.
//
// # Limits of each picture
//
//   - 50 kbit/s of the estimate stay free, 15 % at most, for keyframes and packets sent again. A paused picture needs 8 % more
//     than it takes, for one that comes and goes is worse than none.
//   - Retransmissions leave at the pacer's pace, ahead of new pictures, once in a round trip: answers to each of a client's
//     questions would fill a path that has just become narrow.
//   - On a path that loses packets and has no queue they leave twice, and also without a question (lossypath.go).
//   - A client that keeps losing packets, or whose publisher at this node does, is told to show pictures 120 ms after they were due,
//     some 50 ms later than it would (playout.go). So is one whose picture a late repair between nodes has frozen twice in 8 s.
//     After a move to another node it keeps that delay until it loses packets there.
//   - After the node has stood still for a second, pictures begin anew 300 ms later (standstill.go).
//   - When a client's path stalls, its pictures stop, and begin anew with a keyframe (stall.go). Its late audio is flushed (flush.go).
//   - Until a path is known 7 kB at most are under way, and everybody begins with the smallest picture. Pictures become larger
//     one after the other below 30 Mbit/s. None begins a larger encoding with a quarter of its frames, shared screens excepted.
//   - The last picture of a client outlives the estimate by a second: a browser without a processor looks like a path that
//     carries nothing.
//   - An encoding that comes and goes has to last two seconds after its first stop, 16 s at most, before anybody changes to it:
//     Chromium behind a narrow path begins its second encoding every five seconds and stops it half a second later.
//
// # Feedback
//
// Transport-wide feedback is about a whole connection, whatever SSRC it names. Audio is numbered for it only once the client gets
// video, and not on an m-line that only brings audio from the client: Chromium fills that with padding, and lost padding looks like
// lost sound. REMB counts only for clients without transport-wide numbers. Such a client says at most half as much again as comes,
// so it gets padding while more is wished, and says 8 % more a second.
//
// A publisher's feedback leaves out the delay that stalls of its path have caused (congestion.StallDelay), if its video has send times. Otherwise
// Chromium's estimate falls to 30 kbit/s on a radio link of 1 Mbit/s, and video waits for seconds in its pacer. Only the lowest layer is protected
// from stalls: a publisher that kept a higher rate would fill the next narrow stretch and delay its audio.
//
// All video is numbered, although fewer numbers would mean fewer reports to read: for video without a number libwebrtc runs its own
// estimator and sends REMB as well (receive_side_congestion_controller.cc), and the node would notice congestion later.
//
// # Layers and codecs
//
//   - With inter-layer prediction in keyframes only (L3T3_KEY) a larger spatial layer needs nothing of the smaller ones between
//     keyframes. They are sent all the same, as what the client goes down to when its path narrows. Pictures of 240 pixels and
//     less get half of the frames.
//   - Dependency descriptors are passed on for AV1 only: VP8 and VP9 clients would believe their frame numbers before the
//     payload's. AV1 decoders ignore a keyframe with a lower frame number than the last, so frame numbers go on over switches of
//     encodings.
//   - Clients send the codec they announced: it stands first in the answer, VP8 when none was. H.265 is passed through with all
//     its temporal layers.
//   - A second codec is a source of its own. The publisher's edge decides once which clients get it (backup_codec_policy), so
//     that all regions agree.
//   - The video layers allocation of a publisher tells which encodings cannot come. It counts only once the publisher has been
//     told for a second to send one. Subscribers go on asking for it, else the publisher would be told to leave it out for good.
//
// # Sound
//
//   - Redundant audio (RED) travels as it was published, also where it cannot be read: an application may encrypt without saying
//     so. Safari and Firefox get plain Opus. RED is agreed to only where Opus is payload type 111, because blocks name their
//     codec by that. A slow, bursty path gets only the primary block, unless it carries all that is wanted. On any bursty path
//     redundancy ends before a video is paused for it. A steady path without losses gets only the primary block after its first 8 seconds,
//     which saves two fifths of the audio's bytes.
//   - A client that reports loss gets the three packets before with each, for 30 seconds after the last loss. Not further back:
//     browsers hold 40 to 80 ms. Where a microphone takes more than a tenth of what the path carries no redundancy is made.
//   - Lost audio is sent again over round trips of up to 80 ms; beyond, it comes too late and makes Chromium hold back more.
//   - Publishers are asked for lost audio while answers come within 70 ms. What comes again counts as lost in what the publisher
//     is told, else Chromium leaves out the error correction of Opus. Early NACKs for audio pause when packets were merely late,
//     and those for video wait longer, so that a growing queue is not filled up.
//   - Who is heard is decided by the node of the microphone, from levels (RFC 6464): no round trip stands before a first
//     syllable. The sound of a shared screen takes no part.
//
// # Known limits
//
//   - A publisher's reader puts each packet into the queues of all subscribers, 40 to 80 ns each, and all cores write to the
//     packet's count of references: one camera with thousands of viewers keeps ten to twenty cores busy before that goroutine is
//     the limit. More than two cores were not tried.
//   - Of the video layers allocation rates, sizes and spatial layers are not used. A publisher is asked for a lost packet again
//     every 100 ms at least, whatever its round trip.
//   - Spatial layers are chosen by wanted size alone; with independent layers (S3T3) all below the wanted one are sent. A larger
//     one waits for a keyframe even where it could start from what is kept. A relay that knows an AV1 stream without its
//     dependency descriptor lets temporal layers rise at once.
//   - A retransmission bears the marker of the layers of now, and without RTX is left out where that differs. Sealed ones without
//     RTX are answered from the second question on.
//   - A client without RTX is not probed before the first picture, nor ever where pictures have no end markers. Without send
//     times REMB clients go by timestamps.
//   - Bursts of 64 packets leave at the speed of the interface. A browser on a busy core with a socket of 212 kB loses one in a
//     thousand now and then.
//   - Redundant audio is not unpacked for Firefox and Safari, which miss the packet whose copy came with the next.
//   - A client stays with its first worker, also when many of another worker leave.
//   - A client that joins a large room may see the first pictures stand for 0.2 s, until something is known of the path. The rate
//     of an encoding that is not sent is taken from what was announced, or from its size.
//   - Padding that is lost at a call's beginning looks like lost sound. A client that sleeps for tens of milliseconds while it is
//     sent the past loses packets by that alone.
//   - The kernel's part of a message is 2.5 µs, so microphones cost less only by fewer messages.
package media
