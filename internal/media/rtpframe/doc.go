// Package rtpframe turns the RTP packets of one source into frames that can be decoded, with times. Recordings and the transcoding of WHIP
// use it.
//
//	Source ─▶ inbox ═▶ window ─▶ picture ─▶ references ─▶ depacketizer ─▶ timing ─▶ Sink
//	                   order,    whole?     decodable?                      │
//	                   repair                                             Clock, one per publisher
//
// Only the inbox is on the packet path. Everything after it runs in Flush. Audio goes from its window straight to timing.
//
// # Entry points
//
//   - New, Assembler.Flush, Assembler.Close. Video is of the best encoding that arrives, and may change its size. After a loss that stays,
//     the pictures that depend on it are left out, and a keyframe is requested. Silences and mutes are gaps in time.
//   - Clock: keeps the sources of one publisher in step, by their sender reports.
//   - Units, NextUnit, AppendUnit, SplitSuperframe, AppendSuperframeIndex: the parts of a frame.
//
// # Goroutines
//
// None. Producers add to the inbox, which reads the clock once per Flush. The caller of Flush does the rest.
//
// # Units and limits
//
// Times are whole milliseconds, ascend, and are within 1.1 s of their frames' arrival. B-frames are the exception: up to 16 in a row have
// times between those of two earlier frames, at most MaxReorder back. Between two flushes 2048 packets of video or 512 of audio are kept,
// and later ones are dropped. A frame has at most MaxFrameBytes.
//
// # Libraries
//
// Pion's depacketizers for AV1, H.264 and H.265 allocate for each packet; those for VP8 and VP9 do what package rtpstream does. Most tests
// are in services/recording/track: they send through Pion's packetizers, and decode the files with ffmpeg.
//
// # References
//
// RFC 7587 (Opus payload), RFC 2198 (redundant audio), RFC 7741 (VP8), RFC 9628 (VP9), RFC 6184 and 7798 (H.264 and H.265), RTP Payload
// Format For AV1, RFC 3550 §6.4.1 (sender reports).
package rtpframe
