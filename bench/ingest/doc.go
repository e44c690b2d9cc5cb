// Package ingest measures a stream from an encoder to a browser: its delay, the offset of audio from video, and the server's CPU.
//
//	host "people": ffmpeg or OBS ─▶ host "home": server ─▶ host "away": a second node, on request ─▶ host "people": Chromium
//
// The encoder plays a clip whose frames carry their numbers, and that beeps when a number is a multiple of beepFrames. ffmpeg sends video that
// is already encoded, and reports when it takes each frame, so its encoding is in no figure. A Bench has no goroutines but those of bench/stage,
// and needs what that needs, with Node, Chromium and ffmpeg.
package ingest
