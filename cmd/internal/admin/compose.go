package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// composeFlags is the command line of 'meridian compose'.
type composeFlags struct {
	job     compose.Job
	outputs []string
	size    string
	force   bool

	config, keyFile, storageKeyFile string

	export  string
	jobFile string
	worker  bool
	jobs    int
}

func newComposeCommand() *cobra.Command {
	var c composeFlags
	cmd := &cobra.Command{
		Use:        "compose RECORDING",
		SuggestFor: []string{"render", "record", "egress", "export"},
		Short:      "Composite a recording into a video file or a live stream",
		Long: `Composites the video and mixes the audio of the tracks that a node recorded. It needs ffmpeg 5.1 or later.

RECORDING is the directory of a recording, or its ID (EG_…) in the storage that the file of --config names under recording.storage. The
form of each --output chooses its format, and all outputs are made at once:

  FILE.mp4                  H.264 and AAC
  FILE.webm                 VP8 and Opus
  FILE.ogg                  Opus, audio only
  FILE.mp3                  MP3, audio only
  FILE.m3u8                 HLS, with its segments beside it
  rtmp[s]://HOST/APP/KEY    a stream, in real time
  srt://HOST:PORT           the same by SRT
  ws[s]://HOST/PATH         raw PCM audio, to a WebSocket
  http[s]://HOST/PATH#TOKEN a stream by WHIP, with a bearer token
  @FILE                     what FILE holds, which keeps a stream key off the command line

After an interruption, the same command resumes. With --live, Ctrl-C completes the outputs, and a second one interrupts.

With --worker it composes what nodes with 'recording.compose: worker' leave in their storage. Any number of workers can share one
storage, and of the configuration they need only recording.storage.`,
		Example: `  meridian compose /var/lib/meridian/recordings/EG_k3Zq -o monday.mp4 --layout speaker
  meridian compose EG_k3Zq --config meridian.yaml --live -o live/index.m3u8 -o @stream-url.txt
  meridian compose EG_k3Zq --config meridian.yaml --key 'https://meet.example.com/?room=r#key=…'
  meridian compose EG_k3Zq --config meridian.yaml --export sources/
  meridian compose --worker --config meridian.yaml`,
		Args: cobra.ArbitraryArgs,
		RunE: c.run,
	}
	f := cmd.Flags()
	f.StringArrayVarP(&c.outputs, "output", "o", nil, "`file` or URL to make; may be repeated (default RECORDING.mp4, here)")
	f.StringVar(&c.job.Layout, "layout", "", "grid, speaker, single-speaker or presentation, also with -light (default: as it was chosen in the call)")
	f.StringVar(&c.size, "size", "720p", "360p, 540p, 720p, 1080p, or WIDTHxHEIGHT")
	f.IntVar(&c.job.Framerate, "framerate", 0, "frames per second (default 30; without --live, 15 if five or more videos are shown at once)")
	f.IntVar(&c.job.VideoKbps, "video-kbps", 0, "highest video bitrate (default 3000 at 720p)")
	f.IntVar(&c.job.AudioKbps, "audio-kbps", compose.DefaultAudioKbps, "audio bitrate")
	f.BoolVar(&c.job.AudioOnly, "audio-only", false, "leave out the video")
	f.BoolVar(&c.job.VideoOnly, "video-only", false, "leave out the audio")
	f.BoolVar(&c.job.Live, "live", false, "follow a recording that still runs, some seconds behind, until it ends")
	f.StringVar(&c.job.Key, "key", "", "`passphrase` of an end-to-end encrypted call, or its link with #key=")
	f.StringVar(&c.keyFile, "key-file", "", "`file` that holds what --key takes")
	f.StringVarP(&c.config, "config", "c", "", "configuration `file` of a node, for its recording.storage")
	f.StringVar(&c.storageKeyFile, "storage-key-file", "", "`file` with the key of a directory that is encrypted at rest (default: that of --config)")
	f.StringVar(&c.job.WorkDir, "work-dir", "", "`directory` for unfinished work (default: beside the first output; for a worker, in the user's cache)")
	f.BoolVar(&c.force, "force", false, "replace outputs that exist")
	f.StringVar(&c.export, "export", "", "copy the timeline and the file of each track to this `directory`, decrypted, and compose nothing")
	f.BoolVar(&c.worker, "worker", false, "compose the jobs that nodes leave in the storage, until stopped")
	f.IntVar(&c.jobs, "jobs", 1, "jobs that a worker does at once; a live job takes a slot for as long as its call lasts")
	f.StringVar(&c.jobFile, "job", "", "for nodes: with -, read a job as JSON from standard input, and report in lines of JSON")
	cmd.MarkFlagsMutuallyExclusive("key", "key-file")
	cmd.MarkFlagsMutuallyExclusive("audio-only", "video-only")
	return cmd
}

func (c *composeFlags) run(cmd *cobra.Command, args []string) error {
	switch {
	case c.jobFile == "-":
		if err := onlyFlags(cmd, len(args) == 0, "job"); err != nil {
			return err
		}
		return compose.Serve(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
	case c.jobFile != "":
		return cli.UsageError("--job takes only -, which is standard input")
	case c.worker:
		if err := onlyFlags(cmd, len(args) == 0, "worker", "config", "jobs", "work-dir", "storage-key-file"); err != nil {
			return err
		}
		return c.work(cmd)
	case len(args) != 1:
		return cli.UsageError("meridian compose takes one recording: its folder, or its ID with --config\nsee 'meridian compose --help'")
	case cmd.Flags().Changed("jobs"):
		return cli.UsageError("--jobs belongs to --worker")
	}
	if err := c.findRecording(cmd, args[0]); err != nil {
		return err
	}
	if c.export != "" {
		if err := onlyFlags(cmd, true, "export", "config", "key", "key-file", "storage-key-file"); err != nil {
			return err
		}
		return explainStorageKey(compose.Export(cmd.Context(), c.job, storage.Config{Folder: c.export}, func(name string) {
			cmd.Println(filepath.Join(c.export, name))
		}))
	}
	if err := c.completeJob(); err != nil {
		return err
	}
	return c.compose(cmd)
}

// onlyFlags refuses the flags that mean nothing beside the first of the allowed.
func onlyFlags(cmd *cobra.Command, argumentsFit bool, allowed ...string) (err error) {
	if !argumentsFit {
		return cli.UsageError("--%s takes no recording", allowed[0])
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(allowed, f.Name) {
			err = cli.UsageError("--%s and --%s exclude each other", allowed[0], f.Name)
		}
	})
	return err
}

func (c *composeFlags) compose(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if c.job.Live { // the first signal ends the command's context, and the second the job's
		var cancel context.CancelFunc
		c.job.Finish = ctx.Done()
		ctx, cancel = context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(cmd.Context(), func() {
			second, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
			defer stop()
			<-second.Done()
			cancel()
		})()
	}
	bar := newProgressBar(cmd.ErrOrStderr())
	results, err := compose.Run(ctx, c.job, bar.show)
	bar.clear()
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted: the same command goes on from here")
	} else if err != nil {
		return explainStorageKey(err)
	}
	for _, warning := range results[0].Warnings {
		cmd.PrintErrln("warning: " + warning)
	}
	var failures []error
	for _, r := range results {
		if r.Error != "" {
			failures = append(failures, errors.New(r.Error))
		} else {
			cmd.Printf("%s  %s  %.1f MB\n", r.Location, clockTime(r.Duration), float64(r.Size)/1e6)
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d outputs failed:\n%w", len(failures), len(results), errors.Join(failures...))
	}
	return nil
}

func explainStorageKey(err error) error {
	if errors.Is(err, storage.ErrKey) {
		return fmt.Errorf("%w\nthe recording is encrypted at rest: give the node's --config, or its recording.storage.key by --storage-key-file", err)
	}
	return err
}

func (c *composeFlags) work(cmd *cobra.Command) error {
	switch {
	case c.config == "":
		return cli.UsageError("--worker needs --config: a file with the nodes' recording.storage")
	case c.jobs < 1 || c.jobs > 256:
		return cli.UsageError("--jobs: %d is not between 1 and 256", c.jobs)
	}
	store, log, err := c.readStorage(cmd)
	if err != nil {
		return err
	}
	w := &compose.Worker{Store: store, WorkDir: c.job.WorkDir, Jobs: c.jobs, Log: log}
	if w.WorkDir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return cli.UsageError("--work-dir is missing, and there is no default: %w", err)
		}
		w.WorkDir = filepath.Join(cache, "meridian", "compose")
	}
	if err := os.MkdirAll(w.WorkDir, 0o700); err != nil {
		return cli.UsageError("--work-dir: %w", err)
	}
	log.Info("waiting for jobs", "storage", store.String())
	return w.Run(cmd.Context())
}
