//go:build !linux

package ffmpeg

import "os"

// Widen does nothing: only Linux can resize a pipe.
func Widen(*os.File, int) {}
