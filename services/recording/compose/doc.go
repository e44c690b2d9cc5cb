// Package compose makes files and streams of a recording: one picture with a layout and names, and one levelled sound.
//
//	timelines ─▶ follower ─▶ scene.Plan
//	                            │
//	video file ─▶ videoSource ─▶ paint ─▶ H.264, VP8 ─┬─▶ packetLog in WorkDir ─▶ MP4, WebM, OGG, MP3, HLS, JPEG
//	audio file ─▶ audioSource ─▶ mix   ─▶ AAC, Opus… ─┴─▶ queue ─▶ RTMP, SRT, WHIP, WebSocket
//
// ffmpeg decodes, scales and encodes; all timing is done here. Frames and samples are placed by the timestamps of their files on one
// clock, so sound and picture cannot drift apart. Each codec is encoded once for all outputs. The packets are kept on disk, where each
// file output reads them at its own pace, and from where an interrupted job goes on. A stream that cannot begin where the files do gets
// a pass of its own. A stream that is added later joins a pass that sends its codecs, or gets one at the newest part of the recording.
// FragmentedHLS has its own pass too, with an encoder for each rendition. It goes on from what is in the storage, not in WorkDir.
//
// # Entry points
//
// Run · Exec and Serve, in a child process · Submit, Withdraw and Worker, through the storage · Export · Available, CheckLayout, StreamTo.
//
// # Goroutines
//
// All end before Run returns: the follower of a live job, one for each output, and for each pass one that paints, one that mixes, one
// for each encoder and two for each open source. A Worker has one for each job that it runs.
//
// # Units and limits
//
//   - Times count from the start of the recording, which may last maxLength. Positions of sound are samples at 48 kHz.
//   - A live job stays liveDelay behind the timeline, and FragmentedHLS at most eagerGrace.
//   - An interruption costs what followed the last stretch that begins with a keyframe.
//   - At most maxVideoSources decoders of video run, and scene.MaxSounds of audio. A hidden source keeps up to maxBacklogBytes undecoded.
//   - A storage may be away for storagePatience. A stream may fall behind by streamBacklog.
//   - WorkDir needs twice the size of the outputs, and is not encrypted.
//
// # References
//
// RFC 8216 (HLS), RFC 6716 (Opus), RFC 7845 §5.1 (its header).
package compose
