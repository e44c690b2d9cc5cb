// Package input turns a protocol into a frame.Input: an encoder that pushes, or a URL that is pulled.
//
//	RTMP, RTMPS ─▶ FLV tags ──────────────────────────┐
//	SRT ─────────▶ MPEG-TS ───────────────────────────┤
//	RTSP, RTSPS ─▶ RTP, on one clock ─────────────────┼─▶ queue ─▶ pace (HTTP only) ─▶ Read
//	HTTP, HTTPS ─▶ HLS, MP4, TS, FLV, Matroska, MP3 ──┤
//	            └▶ Ogg, WAV, FLAC ─▶ ffmpeg ─▶ Matroska ┘
//
// The protocols are spoken by gortmplib, gosrt, gortsplib and gohlslib's playlist parser. The containers are read here, so that a frame
// leaves as soon as it is whole, a codec can be named, and no file dictates an allocation. ffmpeg also converts the audio of a Matroska
// file that has none of frame's codecs. It gets only pipes.
//
// A pull makes every connection through a dialguard.Guard, and takes no proxy.
//
// # Entry points
//
// ServeRTMP, ListenSRT, with a Handler · Pull, CheckURL, Redact.
//
// # Goroutines
//
// One for each encoder, which runs the Handler. One for each input, which demuxes until the stream ends or is closed; with ffmpeg
// another that feeds it, and with RTSP one that waits for the client. Those of gosrt, gortsplib and net/http.
//
// # Units and limits
//
// An encoder names its key within handshakeTimeout and maxDialogueBytes, and only maxPending may be that far. A stream ends after
// silenceTimeout without a frame (HLS: plus two target durations), and above frame.MaxGrossBitrate once bitrateBurst is
// used up. A frame has at most maxFrameBytes, and the queue queueBytes. A track that begins more than probeTime after
// the other is left out.
//
// # References
//
// Adobe RTMP Specification 1.0, FLV 10.1, Enhanced RTMP v2, draft-sharabayko-srt, ISO/IEC 13818-1 (MPEG-TS), ISO/IEC 14496-12 and -15
// (MP4), RFC 9559 (Matroska), RFC 8216 (HLS), RFC 2326 (RTSP), RFC 3550 (RTP).
package input
