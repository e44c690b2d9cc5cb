// Package rtpstream holds the common representation of media in Meridian. A Packet arrives on a Stream of a Source and is fanned
// out to Sinks. Feedback flows in the opposite direction.
//
//	producer ──Packet──▶ Stream.Write ─▶ loss, stats ─▶ Cache ─▶ Fanout ─┬─▶ Sink (a sender to a subscriber)
//	   ▲                                                                 └─▶ Sink (a flow to another node)
//	   └────────────── Feedback: keyframe requests, wanted encodings ◀── Subscription.SetDemand, RequestKeyframe
//
// The producer is a client's connection or a link from another node. Both create the same Source with a different Feedback, so a
// node can forward media it received from another node in the same way as a client's.
//
// # Entry points
//
//   - Pool, Packet: reference-counted buffers. Read once, Retain to keep, Release when done.
//   - Source, Subscription: the encodings of one camera, microphone or screen, and one consumer's demand for them.
//   - Stream: one RTP stream (RFC 3550 §3): one SSRC, one direction, with cache and statistics. Stream.Replay returns the packets a
//     decoder can start from: the newest keyframe and everything since.
//   - Stream.Describe: sets the layer fields of a packet. LayerGate: selects the layers that pass to one consumer. Stream.Rate: the
//     bit rate of each layer.
//   - KeyframeGates: merges keyframe requests. VoiceGate: marks audio that nobody needs to hear.
//   - Rewriter: keeps sequence numbers, timestamps and VP8 picture IDs continuous across switches, skipped packets, padding and
//     replays. Only the last hop rewrites.
//   - ParseVP8, ParseVP9, ParseAV1, DependencyReader: parse layer information in payload descriptors and in the dependency
//     descriptor. ParseAllocation: which encodings a publisher currently sends.
//   - Queue, Cache, Unwrapper: the bounded ring, the retransmission cache, and the extension of 16- and 32-bit counters to 64 bits.
//
// # Goroutines
//
// None, and no clock: callers pass the time. Stream.Write has one caller at a time per stream. A Sink that subscribes to several
// encodings is called concurrently, once per stream.
//
// # Units and limits
//
// A packet holds at most MaxPacketBytes. A source has at most MaxEncodings encodings; index 0 is the smallest. Arrival times are
// monotonic durations since an arbitrary start. A replay holds at most 512 packets, 384 kB and six seconds of video.
//
// # References
//
// RFC 3550 (RTP), RFC 7656 (taxonomy), RFC 7667 §3.7 (Selective Forwarding Middlebox), RFC 7741 (VP8 payload), RFC 9628 (VP9
// payload), RFC 6184 and 7798 (H.264 and H.265 payload), RTP Payload Format For AV1 (with the dependency descriptor, appendix A),
// RFC 8285 (header extensions), RFC 6464 (audio levels), WebRTC's "Video Layers Allocation".
package rtpstream
