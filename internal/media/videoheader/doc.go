// Package videoheader reads the headers of keyframes: the size of their pictures, and what a container needs to describe them. It is
// pure.
//
// # Entry points
//
//   - AVC, HEVC, AV1: a configuration record and a size, from parameter sets or a sequence header.
//   - VP8, VP9: the size of a keyframe.
//   - InPayload: the size that an RTP payload of any of these codecs states.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// Sizes are in pixels, and zero for a malformed header. Of parameter sets only the first fields are read: mediacommon reads them whole,
// and refuses some valid ones.
//
// # References
//
// H.264 §7.3.2.1.1, H.265 §7.3.2.2, ISO/IEC 14496-15, AV1 bitstream specification §5.5, RFC 6386 §9.1, VP9 bitstream specification §6.2.
package videoheader
