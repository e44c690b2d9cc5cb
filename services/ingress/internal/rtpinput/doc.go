// Package rtpinput reads the tracks that a node receives from a WHIP encoder.
//
//	                    ┌─ Monitor ─▶ codec, size and rates; silence and too high a bitrate
//	rtpstream.Source ───┤
//	                    └─ Input ───▶ frames for the pipeline, if the ingress transcodes
//
// Package sfu has decrypted the packets and asks for lost ones (NACK). Package rtpframe orders and depacketizes them, leaves out what a
// loss has made undecodable, requests a keyframe then, and puts both tracks on one clock by their sender reports.
//
// # Entry points
//
// [NewMonitor], [Monitor.Add], [Monitor.Measure] · [New], [Input.Add], which is a frame.Input.
//
// # Goroutines
//
// None. The caller of Read depacketizes.
//
// # Units and limits
//
// Bitrates are in bits per second, of whole RTP packets. A missing packet is waited for videoPatience or audioPatience. Of simulcast, the
// frames and figures are those of the largest encoding that arrives, and the bitrate is that of all.
package rtpinput
