// Package broadcast sends encoded packets to a streaming service, at the pace of their times.
//
//	Source ─▶ pace ─▶ RTMP or SRT (H.264, AAC), WHIP (H.264, Opus), or WebSocket (PCM)
//
// RTMP's messages are those of bluenviron/gortmplib, since ffmpeg would need the stream key on its command line and does not verify certificates
// by default. WHIP is spoken by pion/webrtc, since ffmpeg 5.1 has none. It uses no STUN or TURN server, so the service must be reachable
// directly, and it does not adapt its bit rate. SRT is spoken by datarhei/gosrt, which keeps the passphrase off a command line too.
//
// # Entry points
//
// RTMP, SRT, WHIP and WebSocket · CheckSRT, Redact · MPEGTS.
//
// # Goroutines
//
// While a call lasts: one that reads what an RTMP or WebSocket server sends, or one for the RTCP of each track besides those of Pion,
// or those of gosrt.
//
// # Limits
//
// Connecting takes at most connectTimeout, and a write at most writeTimeout. A connection that breaks is made again for
// redialTime, and goes on at the next keyframe; the first must succeed at once. Errors hold no part of the URL but its host.
//
// # References
//
// Adobe RTMP Specification 1.0 §7.2, RFC 9725 (WHIP), RFC 6184 (H.264 in RTP), RFC 7587 (Opus in RTP), draft-sharabayko-srt,
// RFC 6455 (WebSocket).
package broadcast
