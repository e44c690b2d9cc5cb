package ingest

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// web/e2e/ingested.mjs reads the stripe that has a frame's number.
const (
	frameRate  = 30
	loopFrames = 240
	beepFrames = 60
	numberBits = 8 // followed by their complement
)

// clips are the files of one loop.
type clips struct {
	plain, reordered string // H.264 without and with B-frames
	sound            string
	both             string // for a program that encodes by itself
}

// makeClips encodes footage as OBS does by default: High profile at a constant bitrate, with a keyframe every 8 s.
func makeClips(ctx context.Context, dir, footage string, lines int) (clips, error) {
	c := clips{filepath.Join(dir, "plain.mp4"), filepath.Join(dir, "reordered.mp4"), filepath.Join(dir, "sound.wav"), filepath.Join(dir, "both.mov")}
	width, kbit, seconds := lines*16/9, 6000*lines*lines/(720*720), loopFrames/frameRate
	stripe := fmt.Sprintf("nullsrc=s=%dx2:r=%d,geq=lum='16+219*eq(mod(floor(N/pow(2,mod(X,%[3]d))),2),lt(X,%[3]d))':cb=128:cr=128,scale=%d:%d:flags=neighbor",
		2*numberBits, frameRate, numberBits, width, lines/10)
	graph := fmt.Sprintf("[0:v]fps=%d,scale=%d:%d,format=yuv420p[camera];%s[stripe];[camera][stripe]overlay,split=3[a][b][c];", frameRate, width, lines, stripe) +
		fmt.Sprintf("aevalsrc='0.5*sin(2*PI*1000*t)*lt(mod(t,%d),0.1)+0.002*random(0)':s=48000:c=stereo,asplit[d][e]", beepFrames/frameRate)
	video := func(name string, bframes int) []string {
		return words("-map [%s] -t %d -c:v libx264 -preset veryfast -bf %d -g 250 -sc_threshold 0 -b:v %[4]dk -maxrate %[4]dk -bufsize %[4]dk", name, seconds, bframes, kbit)
	}
	args := slices.Concat(words("-v error -y -stream_loop -1 -i"), []string{"file:" + footage, "-filter_complex", graph},
		video("a", 0), []string{c.plain}, video("b", 3), []string{c.reordered}, words("-map [d] -t %d", seconds), []string{c.sound},
		words("-map [c] -map [e] -t %d -c:v libx264 -preset ultrafast -crf 23 -c:a pcm_s16le", seconds), []string{c.both})
	if said, err := exec.CommandContext(ctx, "ffmpeg", args...).CombinedOutput(); err != nil {
		return c, fmt.Errorf("making the clip needs ffmpeg with libx264: %w: %s", err, said)
	}
	return c, nil
}

func words(format string, args ...any) []string { return strings.Fields(fmt.Sprintf(format, args...)) }
