package ingest

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/stage"
)

// encoder is a program that sends the clip.
type encoder struct {
	*stage.Program

	mu   sync.Mutex
	tick float64 // seconds of a unit of ffmpeg's timestamps; guarded by mu
	sent []frame // guarded by mu
}

var muxers = map[string]string{"rtmp": "-f flv -flvflags no_duration_filesize", "srt": "-f mpegts -pes_payload_size 0 -muxdelay 0", "rtsp": "-f rtsp -rtsp_transport tcp"}

// ffmpegCommand sends a scene's clip to a URL at its pace. It lists the frames on its standard output, in the format of the muxer framecrc.
func ffmpegCommand(c clips, s Scene, url string) []string {
	video, audio := c.plain, []string(nil)
	if s.BFrames {
		video = c.reordered
	}
	inputs := append(words("ffmpeg -v error -nostdin -re -stream_loop -1 -i"), video)
	if s.Audio != "" {
		inputs, audio = slices.Concat(inputs, words("-re -stream_loop -1 -i"), []string{c.sound}), words("-map 1:a -c:a %s -b:a 160k", s.Audio)
	}
	return slices.Concat(inputs, words("-map 0:v -c:v copy -flush_packets 1 -f framecrc pipe:1"),
		words("-map 0:v -c:v copy -flush_packets 1"), audio, words("%s", muxers[s.Protocol]), []string{url})
}

// hear takes a line of ffmpegCommand's output.
func (e *encoder) hear(line []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var a, b float64
	if _, err := fmt.Sscanf(string(line), "#tb 0: %g/%g", &a, &b); err == nil {
		e.tick = a / b
	} else if _, err := fmt.Sscanf(string(line), "0, %g, %g,", &a, &b); err == nil {
		e.sent = append(e.sent, frame{At: float64(time.Now().UnixMicro()) / 1000, Number: int(b*e.tick*frameRate+0.5) % loopFrames})
	}
}

func (e *encoder) frames() []frame {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clip(e.sent)
}

// end kills the encoder. OBS and its display are children of the program.
func (e *encoder) end() {
	for _, pid := range load.Family(e.PID()) {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill() // It may have ended.
		}
	}
}
