// Package track writes the RTP packets of one source into a Matroska or WebM file without transcoding, and reads such files.
//
//	Source ─▶ rtpframe.Assembler ─▶ Writer ─▶ file ─▶ Reader
//
// # Entry points
//
//   - New, Recorder.Flush, Recorder.Close: record a source. Video is of the best encoding that arrives, and changes its size
//     within the file. After a loss that stays, the pictures that depend on it are left out. Silences and mutes are gaps in time.
//   - Clock: keeps the sources of one publisher in step, by their sender reports.
//   - Reader, Writer: the frames of a file. Info.Decrypt: the frames of a call that is encrypted end to end.
//
// # Goroutines
//
// None. The caller of Flush does the work, and waits for the file.
//
// # Units and limits
//
// Package rtpframe has those of frames and their times. A missing packet is waited for 700 ms.
//
// A file has neither an index nor a duration, because it only grows. AV1 cannot be recorded under end-to-end encryption. Browsers
// play audio without its gaps. ffmpeg's own VP9 decoder puts out every spatial layer; libvpx-vp9 puts out the highest.
package track
