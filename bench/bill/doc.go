// Package bill measures the bytes that leave the servers of a call, by purpose, beside what its participants see and the CPU that they need.
//
//	host "home": server ◀── between regions ──▶ host "away": server, if the service has a second one
//	        ▲                                          ▲
//	        └────────── host "people": Chromium ───────┘
//
// Bytes are those of IP packets, as the router of bench/wan sees them, so any server can be measured. SRTP leaves the headers of RTP readable,
// and the browser says which SSRC is audio or video, and how much of the audio was redundant. A Bench has no goroutines but those of bench/stage,
// and needs what that needs, with Node, Chromium and ffmpeg.
package bill
