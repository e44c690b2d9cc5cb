package pipeline

import (
	"bufio"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// keyframeInterval is that of transcoded video, and the longest that a viewer should wait for a keyframe.
const keyframeInterval = time.Second

// encoding is what video is transcoded into.
type encoding struct {
	codec     frame.Codec
	layers    []Layer
	frameRate float64 // at most, unless it is a bridge
	bridge    bool    // keeps all frames, and spends bits rather than CPU
}

// videoStamp returns the stamp of a frame for videoJob. A frame at an odd millisecond is decoded and not encoded.
func videoStamp(at time.Duration, shown bool) time.Duration {
	if at = at.Truncate(2 * time.Millisecond); !shown {
		at += time.Millisecond
	}
	return at
}

func videoJob(from videoFormat, to encoding) job {
	period := 1 / to.frameRate
	if to.bridge {
		period = 0
	}
	// ld(0) is the time at which the next frame is due. A frame may be early, so that jitter drops none.
	graph := fmt.Sprintf("[0:v]select='if(mod(pts,2)+lte(t,prev_selected_t)+lt(t,ld(0)),0,1+0*st(0,max(ld(0),t-%f)+%f))'", 0.75*period, 0.998*period)
	if from.interlaced {
		graph += ",yadif"
	}
	graph += fmt.Sprintf(",split=%d", len(to.layers))
	var scalers string
	var outputs []string
	for i, l := range to.layers {
		graph += fmt.Sprintf("[in%d]", i)
		scalers += fmt.Sprintf(";[in%d]scale=%d:%d:flags=bilinear:out_range=tv,format=yuv420p,setsar=1[out%[1]d]", i, l.Width, l.Height)
		outputs = slices.Concat(outputs, ffmpeg.Words("-map [out%d] -fps_mode passthrough -enc_time_base 1:1000 -color_range tv", i), to.encoder(l),
			ffmpeg.Words("-g 1000 -force_key_frames expr:not(lt(t,prev_forced_t+%f))", keyframeInterval.Seconds()-0.01), framed(i))
	}
	// A second thread holds each frame back until the next. Up to 720p it is not worth that, and up to 1080p only to catch up.
	threads, pixels := 1, from.size.Width*from.size.Height
	if pixels > 1920*1088 || pixels > 1280*720 && (to.bridge || from.codec != frame.H264) {
		threads = 2
	}
	return job{
		header:  videoHeader(from),
		args:    slices.Concat(ffmpeg.Words("-threads %d -max_pixels %d", threads, maxPixels), ffmpeg.Input("matroska", 0), []string{"-filter_complex_threads", "1", "-filter_complex", graph + scalers}, outputs),
		outputs: len(to.layers),
		read: func(outputs []*bufio.Reader, i int, emit func(output)) error {
			return readFrames(outputs[i], 1000, func(o output) error {
				o.layer = i
				emit(o)
				return nil
			})
		},
	}
}

// encoder returns the arguments of an encoder that puts out each frame before it gets the next.
func (e encoding) encoder(l Layer) []string {
	threads := 1
	if l.pixels() > 1280*720 {
		threads = 2
	}
	limits := ffmpeg.Words("-threads %d -maxrate %d -bufsize %d", threads, l.Bitrate, l.Bitrate/2)
	switch e.codec {
	case frame.VP8:
		return append(limits, ffmpeg.Words("-c:v libvpx -deadline realtime -cpu-used -8 -lag-in-frames 0 -auto-alt-ref 0 -crf 10 -b:v %d", l.Bitrate)...)
	case frame.VP9:
		return append(limits, ffmpeg.Words("-c:v libvpx-vp9 -deadline realtime -cpu-used 8 -lag-in-frames 0 -crf 24 -b:v %d", l.Bitrate)...)
	case frame.AV1:
		return append(limits, ffmpeg.Words("-c:v libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -crf 24 -b:v %d", l.Bitrate)...)
	}
	preset := "superfast"
	if e.bridge {
		preset = "ultrafast"
	}
	return append(limits, ffmpeg.Words("-c:v libx264 -preset %s -tune zerolatency -profile:v baseline -crf 21 -x264-params scenecut=0:deblock=0,0:fps=%d/1000",
		preset, int(1000*e.frameRate))...)
}
