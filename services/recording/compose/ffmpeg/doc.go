// Package ffmpeg runs the program ffmpeg as a decoder, an encoder or a muxer, one process for each. Go has no fast codecs of its own,
// and a decoder of untrusted bytes is best kept in a process whose crash costs one tile.
//
//	frames ─▶ VideoDecoder ─▶ pictures of the size that each frame asks for
//	Opus   ─▶ AudioDecoder ─▶ samples
//	pictures or samples ─▶ Encoder ─▶ packets ─▶ Mux ─▶ file
//
// Inputs are pipes of a fixed format, whose containers this program writes. No text of a user and no secret is on a command line or in
// ffmpeg's environment.
//
// # Entry points
//
// Available · NewVideoDecoder, NewAudioDecoder · NewVideoEncoder, NewAudioEncoder, NewAudioEncoderAt · Mux.
//
// # Goroutines
//
// Those of os/exec, until Close. The caller writes and reads a process from two goroutines. Mux has one for each input.
//
// # Units and limits
//
// Pictures are planar YUV 4:2:0 of limited range. Samples are 16 bits, little-endian, stereo, at SampleRate. Sources may have up to
// maxPixels.
//
// # References
//
// ffmpeg(1), ffmpeg-filters(1) (select, sendcmd, metadata, scale), ISO/IEC 14496-3 §1.A.2 (ADTS), RFC 3533 (Ogg), RFC 6716 §3 (Opus).
package ffmpeg
