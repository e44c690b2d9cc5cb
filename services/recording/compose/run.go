package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/framekey"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

const (
	progressInterval = 500 * time.Millisecond
	maxWarnings      = 20
	// maxStreamLag is how far a live recording may have got for a stream to begin at its start.
	maxStreamLag = 10 * time.Second
)

// run is a job while it runs.
type run struct {
	job   Job // with its defaults
	store *storage.Store
	key   *framekey.Key // nil if the job has none
	began time.Time
	fail  context.CancelCauseFunc // ends the job
	plan  atomic.Pointer[scene.Plan]

	plannedAt atomic.Int64 // when plan was stored, in nanoseconds since began

	mutes atomic.Pointer[[]timeline.Event] // of a Verbatim job

	mu       sync.Mutex
	passes   []*pass           // guarded by mu; changed only by the goroutine of Run
	results  []Result          // guarded by mu
	errs     []error           // guarded by mu; of each output
	warnings map[string]string // guarded by mu; by file
}

// Run does a job in this process. It calls progress, which may be nil, from the calling goroutine.
//
// There is one Result for each Output, also for those that Latest added. The error is nil if at least one output succeeded. It wraps ErrNoFFmpeg, ErrNeedsKey, ErrEmpty,
// an error of package storage, or that of ctx.
func Run(ctx context.Context, job Job, progress func(Progress)) ([]Result, error) {
	if err := job.Validate(); err != nil {
		return nil, err
	}
	r := &run{job: job.withDefaults(), began: time.Now(), warnings: map[string]string{}}
	ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	if err := r.prepare(); err != nil {
		return nil, err
	}
	f := &follower{run: r, legs: map[string]*legReader{}}
	defer f.close()
	if err := f.first(ctx); err != nil {
		return nil, err
	}
	r.job.Framerate = job.framerate(r.plan.Load())
	work, err := r.openWorkDir(r.codecs(func(o Output) bool { return !o.Format.Stream() }))
	if err != nil {
		return nil, err
	}
	r.execute(ctx, f, work, progress)
	err = r.outcome(ctx)
	work.close(err == nil || r.position() == 0)
	return r.progress().Outputs, err
}

func (r *run) prepare() (err error) {
	if r.job.AwaitsStreams || slices.ContainsFunc(r.job.Outputs, needsFFmpeg) {
		if err := r.job.CheckFFmpeg(); err != nil {
			return err
		}
	}
	if r.job.Key != "" {
		if r.key, err = framekey.New(r.job.Key); err != nil {
			return err
		}
	}
	r.store, err = storage.Open(r.job.Store)
	return err
}

// codecsOf returns the codecs of an output, video first.
func (r *run) codecsOf(o Output) []ffmpeg.Codec {
	codecs := map[Format][]ffmpeg.Codec{
		MP4: {ffmpeg.H264, ffmpeg.AAC}, HLS: {ffmpeg.H264, ffmpeg.AAC}, RTMP: {ffmpeg.H264, ffmpeg.AAC},
		WebM: {ffmpeg.VP8, ffmpeg.Opus}, WHIP: {ffmpeg.H264, ffmpeg.Opus}, OGG: {ffmpeg.Opus},
		SRT: {ffmpeg.H264, ffmpeg.AAC}, MP3: {ffmpeg.MP3}, WebSocket: {ffmpeg.PCM},
	}[o.Format]
	if o.Format == MP4 && o.Opus {
		codecs[1] = ffmpeg.Opus
	}
	return slices.DeleteFunc(codecs, func(c ffmpeg.Codec) bool { return c.Video() && r.job.AudioOnly || !c.Video() && r.job.VideoOnly })
}

func (r *run) codecs(of func(Output) bool) (codecs []ffmpeg.Codec) {
	for _, o := range r.job.Outputs {
		if of(o) {
			codecs = append(codecs, r.codecsOf(o)...)
		}
	}
	slices.Sort(codecs)
	return slices.Compact(codecs)
}

// arrange gives each new output to a pass, if it needs one. A stream that takes the index of a running one waits.
func (r *run) arrange(work *workDir, all []Output, running map[int]*output) (outputs []*output) {
	passes := slices.Clone(r.passes)
	var files *pass
	for i, o := range all {
		if running[i] != nil || i < len(r.results) && r.results[i].Generation == o.Generation {
			continue
		}
		out := &output{Output: o, run: r, index: i, work: work}
		if outputs = append(outputs, out); o.Format.Stream() || o.Format == Original {
			continue
		}
		if o.Format == FragmentedHLS { // The output runs the pass, once it knows where to begin.
			out.pass = r.newPass(0)
			out.pass.eager, out.pass.stop, passes = true, func() {}, append(passes, out.pass)
			continue
		}
		if files == nil {
			files = r.newPass(work.resumeAt)
			files.work, files.stills, passes = work, work.stills, append(passes, files)
			for codec, log := range work.logs {
				files.lane(codec).log = log
			}
		}
		out.pass = files
		for _, codec := range r.codecsOf(o) {
			out.sources = append(out.sources, r.packets(codec, work.logs[codec]))
		}
	}
	for _, out := range outputs {
		if out.Format.Stream() && !out.removed() {
			passes = r.arrangeStream(out, passes)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passes = passes
	for _, o := range outputs {
		result := Result{Generation: o.Generation}
		if o.Format.Stream() {
			result.Location = broadcast.Redact(o.URL)
		}
		if o.index == len(r.results) {
			r.results, r.errs = append(r.results, Result{}), append(r.errs, nil)
		}
		r.results[o.index], r.errs[o.index] = result, nil
	}
	return outputs
}

// arrangeStream gives a stream to a pass that sends streams of its codecs already, or to one that is about to begin where the stream
// does, or else to a new one.
func (r *run) arrangeStream(o *output, passes []*pass) []*pass {
	var from time.Duration
	added := o.index >= len(r.job.Outputs) || o.Generation > r.job.Outputs[o.index].Generation
	if plan := r.plan.Load(); !plan.Ended && plan.Horizon > maxStreamLag || added {
		from = max(0, plan.Horizon-liveDelay).Truncate(stretch)
	}
	codecs := r.codecsOf(o.Output)
	i := slices.IndexFunc(passes, func(p *pass) bool { return p.carries(codecs) && (p.paced || p.from == from) })
	if i < 0 {
		i, passes = len(passes), append(passes, r.newPass(from))
	}
	if o.pass = passes[i]; o.pass.stop == nil { // a pass that runs is paced already
		o.pass.paced = true
	}
	for _, codec := range codecs {
		o.sources = append(o.sources, o.pass.lane(codec).subscribe(r))
	}
	return passes
}

// execute returns when all outputs have ended, unless streams may still be added. A pass ends with the last of its outputs.
func (r *run) execute(ctx context.Context, f *follower, work *workDir, progress func(Progress)) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	job, ended, running := r.job, make(chan *output, MaxListedOutputs), map[int]*output{}
	apply := func() {
		for _, o := range r.arrange(work, job.Outputs, running) {
			if !o.removed() {
				running[o.index] = o
				o.start(ctx, &all, ended)
			}
		}
		for i, o := range running {
			if job.Outputs[i].removed() || job.Outputs[i].Generation > o.Generation {
				o.stop(errRemoved)
			}
		}
	}
	apply()
	all.Go(func() {
		if err := f.follow(ctx); err != nil && ctx.Err() == nil {
			r.fail(err)
		}
	})
	for tick, due := time.Tick(progressInterval), true; ; {
		if due && progress != nil {
			progress(r.progress())
		}
		if job.followLatest() {
			apply()
		}
		unused := !slices.ContainsFunc(job.Outputs, func(o Output) bool { return !o.removed() })
		if len(running) == 0 && (!unused || r.plan.Load().Ended || ctx.Err() != nil) {
			return
		}
		select {
		case <-tick:
			due = true
		case o := <-ended:
			due = false
			delete(running, o.index)
			r.release(o.pass)
			apply()
		}
	}
}

// start runs an output, and its pass unless that runs. It sends the output to ended afterwards.
func (o *output) start(ctx context.Context, all *sync.WaitGroup, ended chan<- *output) {
	if p := o.pass; p != nil {
		if p.users++; p.stop == nil {
			var composing context.Context
			composing, p.stop = context.WithCancel(ctx)
			all.Go(func() { p.compose(composing) })
		}
	}
	ctx, o.stop = context.WithCancelCause(ctx)
	all.Go(func() {
		defer o.stop(nil)
		o.produce(ctx)
		ended <- o
	})
}

// release ends a pass after its last output. One of streams alone no longer counts for the job's position.
func (r *run) release(p *pass) {
	if p == nil {
		return
	}
	if p.users--; p.users > 0 {
		return
	}
	p.stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passes = slices.DeleteFunc(r.passes, func(other *pass) bool { return other == p && p.work == nil })
}

func (r *run) outcome(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	failed := slices.DeleteFunc(slices.Clone(r.errs), func(err error) bool { return err == nil })
	switch {
	case ctx.Err() != nil && (len(failed) > 0 || !r.plan.Load().Ended):
		return context.Cause(ctx)
	case len(failed) == len(r.errs):
		return errors.Join(slices.CompactFunc(failed, func(a, b error) bool { return a.Error() == b.Error() })...)
	}
	return nil
}

// position returns the time up to which all passes have got.
func (r *run) position() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	var least time.Duration
	for i, p := range r.passes {
		if t := time.Duration(min(p.painted.Load(), p.mixed.Load())); i == 0 || t < least {
			least = t
		}
	}
	return least
}

func (r *run) progress() Progress {
	p := Progress{Done: r.position()}
	r.mu.Lock()
	defer r.mu.Unlock()
	p.Outputs = slices.Clone(r.results)
	if plan := r.plan.Load(); plan.Ended {
		p.Total = plan.Horizon
	}
	warnings := slices.Sorted(maps.Values(r.warnings))
	for i := range p.Outputs {
		if p.Outputs[i].Warnings = warnings; len(r.passes) == 0 {
			p.Done = max(p.Done, p.Outputs[i].Duration)
		}
	}
	return p
}

// warn notes the first problem of a file.
func (r *run) warn(file string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.warnings) < maxWarnings {
		r.warnings[file] = cmp.Or(r.warnings[file], fmt.Sprintf("%q: %v", file, err))
	}
}
