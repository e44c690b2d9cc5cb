package bench

import (
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/ingest"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// ingressFlags holds the flags as entered.
type ingressFlags struct {
	ingest.Bench
	contestFlags
	scenes []string
	away   bool
}

func newIngressCommand() *cobra.Command {
	f := ingressFlags{contestFlags: contestFlags{rounds: 3}}
	cmd := &cobra.Command{
		Use:   "ingress",
		Short: "Measure the delay, lip sync and CPU of an encoder's stream",
		Long: `Sends a clip as OBS does (H.264 High, 30 fps, 6 Mbit/s at 720p, a keyframe every 8 s), and watches it in Chromium by WebRTC. Encoder and
viewer are 10 ms from the server. --peer is MediaMTX, which plays the scenes without B-frames, and cannot send AAC to a browser.

  video     RTMP, without audio; passes through
  opus      SRT, with Opus; passes through
  aac       RTMP, with AAC; only the audio is transcoded
  camera    the same, pulled by RTSP; needs --peer, which serves it
  bframes   RTMP, with B-frames and AAC; transcoded
  srt       the same by SRT
  layers    the same by RTMP, transcoded to three layers
  obs       OBS Studio itself, with its default output; needs 'scripts/need obs'

  delay               from the encoder's output to the screen, of the median frame; a browser delays video to match its audio
  audio after video   from a beep's frame on the screen to the beep at the speaker, in the last 30 s
  first frame         of a viewer who joins 3 s after the stream began
  server's cores      of the process that takes the stream and of its ffmpeg, with the one viewer

A scene takes about 15s longer than --duration. Progress goes to stderr; Ctrl-C keeps the results so far. Needs Linux, root, /dev/net/tun, the
ip command, Node, Chromium, ffmpeg, and the packages of web/ ('make bench-ingress' installs them).`,
		Example: `  meridian bench ingress --peer ./mediamtx
  meridian bench ingress --scenes obs --away --lines 360 --duration 10m --rounds 1`,
		Args: func(_ *cobra.Command, args []string) error { return f.checkFiles("ingress", args) },
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show {
				return showRuns(cmd.OutOrStdout(), args, ingest.WriteTable)
			}
			if err := f.complete(); err != nil {
				return err
			}
			cmd.PrintErrln("encoding the clip")
			remove, err := f.Prepare(cmd.Context())
			defer remove()
			if err != nil {
				return err
			}
			return contest[ingest.Turn]{
				services: f.contestants,
				turn: func(s service, round int, progress func(string)) (*ingest.Turn, error) {
					return f.Run(cmd.Context(), ingest.Contestant{Name: s.Name, Home: s.Home, Away: s.Away, Peer: s.Name != "meridian"}, round, progress)
				},
				table: ingest.WriteTable,
			}.run(cmd, &f.contestFlags)
		},
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.scenes, "scenes", []string{"video", "opus", "aac", "bframes", "layers"}, "kinds of streams to measure")
	fl.StringVar(&f.Clip, "clip", defaultClip, "video file that the encoder shows")
	fl.IntVar(&f.Lines, "lines", 720, "height of the video: 360, 720 or 1080")
	cli.DurationVar(fl, &f.Duration, "duration", 16*time.Second, "measured time of a scene; the clip repeats after 8s")
	fl.BoolVar(&f.away, "away", false, "watch at a node in another region, 40 ms away; the peer has no turn")
	f.add(fl)
	fl.Lookup("peer").Usage = "binary of MediaMTX to compare with"
	fl.Lookup("json").Usage = "print JSON instead of a table"
	return cmd
}

// complete converts the flags to the configuration.
func (f *ingressFlags) complete() error {
	const names = "use video, opus, aac, camera, bframes, srt, layers or obs"
	f.Browser, f.Key, f.Secret, f.MediaMTX = browserCommand(f.web, "ingested.mjs"), devmesh.Key, devmesh.Secret, f.peer
	for _, name := range f.scenes {
		i := slices.IndexFunc(ingest.Scenes, func(s ingest.Scene) bool { return s.Name == name })
		if i < 0 {
			return cli.UsageError("--scenes has %q: %s", name, names)
		}
		f.Scenes = append(f.Scenes, ingest.Scenes[i])
	}
	switch {
	case len(f.Scenes) == 0:
		return cli.UsageError("--scenes is empty: %s", names)
	case f.peer == "" && (f.only == "peer" || slices.Contains(f.scenes, "camera")):
		return cli.UsageError("--only peer and the scene camera need MediaMTX: --peer FILE")
	case f.away && f.only == "peer":
		return cli.UsageError("--away is for Meridian alone: leave out --only peer")
	case !slices.Contains([]int{360, 720, 1080}, f.Lines):
		return cli.UsageError("--lines is %d, must be 360, 720 or 1080", f.Lines)
	case f.Duration < 5*time.Second || f.Duration > 30*time.Minute:
		return cli.UsageError("--duration is %v, must be 5s to 30m", f.Duration)
	}
	if _, err := os.Stat(f.Clip); err != nil {
		return cli.UsageError("--clip: %w\nname a video file, or install Debian's python3-imageio for the default", err)
	}
	if _, err := exec.LookPath(f.peer); err != nil && f.peer != "" {
		return cli.UsageError("--peer: %w\nname the binary of MediaMTX", err)
	}
	return f.check()
}

// contestants writes the configurations for one round into dir.
func (f *ingressFlags) contestants(dir string) ([]service, error) {
	all, err := (&contestFlags{only: f.only, encoders: true}).services(dir, f.away)
	if f.peer != "" && f.only != "meridian" && !f.away {
		all = append(all, service{Name: "mediamtx"})
	}
	return all, err
}
