package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"
)

// ErrMissing reports that there is no usable ffmpeg.
var ErrMissing = errors.New("composing and transcoding need ffmpeg 5.1 or later with libx264, libvpx and libopus (apt-get install ffmpeg)")

const program = "ffmpeg"

// installation is a program with its list of encoders.
type installation struct{ path, encoders string }

// usable is the program that last passed Available.
var usable atomic.Pointer[installation]

// Available reports whether a usable ffmpeg is on PATH. The error wraps ErrMissing.
func Available() error {
	path, err := exec.LookPath(program)
	if err != nil {
		return fmt.Errorf("%w: there is none on PATH", ErrMissing)
	}
	if known := usable.Load(); known != nil && known.path == path {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// Releases before 5.1 refuse -fps_mode.
	out, err := exec.CommandContext(ctx, path, "-hide_banner", "-fps_mode", "passthrough", "-encoders").Output()
	if err != nil {
		return fmt.Errorf("%w: %s is older, or does not run: %w", ErrMissing, path, err)
	}
	for _, encoder := range []string{"libx264", "libvpx", "libopus", "aac"} {
		if !strings.Contains(string(out), " "+encoder+" ") {
			return fmt.Errorf("%w: %s lacks %s", ErrMissing, path, encoder)
		}
	}
	usable.Store(&installation{path, string(out)})
	return nil
}

// AvailableWithMP3 is Available for an ffmpeg that also has to encode MP3.
func AvailableWithMP3() error {
	if err := Available(); err != nil {
		return err
	}
	if known := usable.Load(); !strings.Contains(known.encoders, " libmp3lame ") {
		return fmt.Errorf("%w, and with libmp3lame for MP3: %s lacks that", ErrMissing, known.path)
	}
	return nil
}
