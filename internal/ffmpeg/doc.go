// Package ffmpeg runs the program ffmpeg, for composing and for ingresses. Go has no fast codecs of its own, and a decoder of untrusted
// bytes is best kept in a process of its own. That process has its own group, an environment without secrets, and only pipes as inputs.
//
// # Entry points
//
// [Available] · [Start], with the arguments from [Words] and [Input] · [LastLines].
//
// # Goroutines
//
// Those of os/exec, until [Process.Close]. The caller writes and reads a process from two goroutines.
//
// # References
//
// ffmpeg(1), ffmpeg-protocols(1) (pipe, protocol_whitelist).
package ffmpeg
