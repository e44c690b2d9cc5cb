//go:build unix

package compose

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

var (
	callLength = flag.Duration("call", 30*time.Second, "the length of BenchmarkCallOfSix's recording")
	callFolder = flag.String("keep", "", "a folder in which BenchmarkCallOfSix leaves its recording and its results")
	callRate   = flag.Int("framerate", 0, "of BenchmarkCallOfSix's result")
)

const loop = 6 * time.Second

func cpuTime() (total time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		_ = syscall.Getrusage(who, &usage)
		total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return total
}

// camera returns a picture as a browser sends it: VP8 at 30 frames a second and a constant bit rate. A textured figure sways before a
// textured wall, and the noise of a sensor takes up the rest of the bits.
func camera(b *testing.B, width, height, kbps, layers int) clip {
	name := filepath.Join(b.TempDir(), "camera.mkv")
	graph := fmt.Sprintf("testsrc2=s=1280x720:r=30:d=0.03,noise=alls=60,gblur=sigma=2,eq=saturation=0.4,loop=-1:1[wall];"+
		"mandelbrot=s=560x620:r=30,trim=end_frame=1,noise=alls=60,gblur=sigma=1.5,loop=-1:1[figure];"+
		"[wall][figure]overlay=x='360+50*sin(2*PI*t/3)':y='110+15*sin(2*PI*t/2)',scale=%d:%d,noise=c0s=4:c0f=t", width, height)
	options := fmt.Sprintf("-t %v -c:v libvpx -deadline realtime -cpu-used -6 -threads 1 -lag-in-frames 0 -auto-alt-ref 0 -error-resilient default "+
		"-static-thresh 1 -qmin 2 -qmax 56 -g 3000 -b:v %dk -minrate %[2]dk -maxrate %[2]dk -bufsize %[2]dk", loop.Seconds(), kbps)
	if layers == 3 {
		options += " " + threeLayers(kbps)
	}
	ffmpegOutput(b, append(append([]string{"-v", "error", "-filter_complex", graph}, strings.Fields(options)...), name)...)
	return readClip(b, name)
}

func repeat(c clip, every, length time.Duration) clip {
	out := clip{info: c.info}
	for at := time.Duration(0); at < length; at += every {
		out.frames = append(out.frames, clip{}.then(at, c.between(0, min(every, length-at))).frames...)
	}
	return out
}

// BenchmarkLiveHLS gives the CPU time of HLS for a CDN as a ratio to that of one rendition in MPEG-TS, for one camera at 720p:
//
//	go test ./services/recording/compose -run '^$' -bench LiveHLS -benchtime 1x
func BenchmarkLiveHLS(b *testing.B) {
	f := newFixture(b)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Camera, "v.webm", repeat(camera(b, 1280, 720, 1700, 1), loop, *callLength))
	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", repeat(clipOf(b, "tone"), loop, *callLength))
	f.events("001-a", ended(callLength.Milliseconds()))
	cost := func(o Output) time.Duration {
		require.NoError(b, os.RemoveAll(f.path("out")))
		before := cpuTime()
		_, err := Run(b.Context(), Job{ID: testID, Store: storage.Config{Folder: f.root}, Renditions: []int{360, 180}, Outputs: []Output{o}}, nil)
		require.NoError(b, err)
		return cpuTime() - before
	}
	var single, ladder time.Duration
	for b.Loop() {
		single += cost(Output{Format: HLS, Path: "out/index.m3u8"})
		ladder += cost(Output{Format: FragmentedHLS, Path: "out/index.m3u8", Directory: "out"})
	}
	b.ReportMetric(float64(ladder)/float64(b.N)/float64(*callLength), "cpu-s/s")
	b.ReportMetric(float64(ladder)/float64(single), "x-mpegts")
}

// BenchmarkCallOfSix composes six cameras and six voices, which never pause, to an MP4 at 720p. The speaker changes every five
// seconds. A browser's simulcast has three temporal layers (L1T3); without them (L1T1) every frame must be decoded.
//
// It reports the processor time of this process and of all ffmpegs:
//
//	go test ./services/recording/compose -run '^$' -bench CallOfSix/720p/grid -benchtime 1x -call 60s
func BenchmarkCallOfSix(b *testing.B) {
	name := filepath.Join(b.TempDir(), "voice.mkv")
	ffmpegOutput(b, "-f", "lavfi", "-i", "anoisesrc=c=pink:a=0.4:d=6,lowpass=4000,tremolo=4:0.9", "-c:a", "libopus", "-application", "voip", "-b:a", "32k", name)
	voice := repeat(readClip(b, name), loop, *callLength)
	for _, size := range []struct{ width, height, kbps, layers int }{{1280, 720, 1700, 3}, {1280, 720, 1700, 1}, {960, 540, 800, 3}} {
		b.Run(fmt.Sprintf("%dp-L1T%d", size.height, size.layers), func(b *testing.B) {
			f, video := newFixture(b), repeat(camera(b, size.width, size.height, size.kbps, size.layers), loop, *callLength)
			if *callFolder != "" {
				f.root = filepath.Join(*callFolder, filepath.Base(b.Name()))
				require.NoError(b, os.RemoveAll(f.path(testID)))
			}
			people := []string{"Ada Lovelace", "Σοφία", "Дмитрий", "José Núñez", "Grace", "Linus"}
			f.events("001-a", began(0))
			for i, who := range people {
				f.source("001-a", 0, who, timeline.Camera, fmt.Sprintf("v%d.webm", i), video)
				f.source("001-a", 0, who, timeline.Microphone, fmt.Sprintf("a%d.webm", i), voice)
			}
			for at := int64(0); at < callLength.Milliseconds(); at += 5000 {
				f.events("001-a", timeline.Event{At: at, Type: timeline.Speaking, Speakers: people[at/5000%6:][:1]})
			}
			f.events("001-a", ended(callLength.Milliseconds()))
			kbps := float64(len(video.bytes(b))) / 125 / callLength.Seconds()
			for _, layout := range []string{"grid", "speaker", "single-speaker"} {
				b.Run(layout, func(b *testing.B) {
					job := Job{ID: testID, Store: storage.Config{Folder: f.root}, Layout: layout, Framerate: *callRate}
					job.Outputs = []Output{{Format: MP4, Path: layout + ".mp4"}}
					before := cpuTime()
					for b.Loop() {
						results, err := Run(b.Context(), job, nil)
						require.NoError(b, err)
						require.Empty(b, results[0].Warnings)
					}
					cost := float64(cpuTime()-before) / float64(b.N) / float64(*callLength)
					b.ReportMetric(cost, "cpu-s/s")
					b.ReportMetric(cost*60/2, "min/h-on-2-cores")
					b.ReportMetric(kbps, "kbit/s/camera")
				})
			}
		})
	}
}
