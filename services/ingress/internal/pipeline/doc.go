// Package pipeline publishes the frames of an input as the tracks of a participant, and transcodes only what browsers cannot play.
//
//	                  ┌─ video ─┬─ passed through ──────────────────────┬─▶ RTP
//	Input ─ timeline ─┤         └─ ffmpeg: decode once, encode 1–3 times ┘
//	                  └─ audio ─┬─ Opus, passed through; ffmpeg measures its level ─┬─▶ RTP
//	                            └─ ffmpeg: AAC, MP3 or G.711 to Opus ───────────────┘
//
// The timeline removes jumps from the sender's timestamps, and up to 0.2% of drift between its tracks. Every frame keeps its place on it,
// also through ffmpeg, and the sender reports of both tracks map it to one wall clock. So receivers synchronize the tracks, however much
// longer one of the paths takes.
//
// # Keyframes for new viewers
//
// Transcoded video has a keyframe every second. For video that passes through, an input with the method RequestKeyframe() is asked.
// Other inputs cannot be, and a node replays only short groups of pictures (rtpstream.Stream.Replay). So if a viewer needs a keyframe and
// the next is more than a second away, ffmpeg bridges the wait: it decodes the frames since the last keyframe, and once it has caught up,
// its output replaces the input's frames until their next keyframe. The other viewers get these frames too, so a bridge takes over only
// if ffmpeg has CPU to spare.
//
// # Entry points
//
// [Run] · [Options.SetVideoPreset], [Options.SetAudioPreset].
//
// # Goroutines
//
// Run's own has all state. One reads the input. Each ffmpeg has one that writes to it, and one for each output. All end before Run returns.
//
// # Units and limits
//
// Bitrates are in bits per second. A picture has at most maxPixels. The frames since the last keyframe, and those that wait for ffmpeg,
// are each limited to maxHeldFrames and maxHeldBytes. ffmpeg runs at the priority of composing. Only video needs a place from
// Options.Place: audio costs a few percent of a core. On Windows, where ffmpeg has one output, there is one layer, and audio that is
// transcoded has no levels.
//
// # References
//
// RFC 3550 §6.4.1 (sender reports), RFC 6184, 7741, 9628 and 7587 (payloads), RFC 6464 (audio levels), RFC 9559 (Matroska),
// ffmpeg-formats(1) (tee, framecrc), ffmpeg-resampler(1) (async).
package pipeline
