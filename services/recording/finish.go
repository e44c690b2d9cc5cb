package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file takes a recording from its stop to its final state: the upload of the rest, and the composer.

const (
	storageRetry = 5 * time.Second
	// liveEnd is how long a live composer may go on after a recording whose timeline could not be ended, as on a full disk.
	liveEnd = 10 * time.Second
)

// finish closes the leg. If the recording is stopped and still this job's, it makes its outputs.
func (j *job) finish(ctx context.Context) {
	r, own := j.state()
	last := own && !r.Records()
	if last && j.leg == nil && !r.StartedAt.IsZero() { // the leg that would have ended the timeline has failed
		if err := j.beginLeg(ctx, r); err != nil {
			j.stop(now(), err)
		}
	}
	if j.leg != nil {
		if users := j.leg.usersBeside(r.Users); users != nil {
			j.update(func(r *Recording) { r.Users = users })
		}
		if err := j.leg.close(r, last); err != nil && last {
			j.stop(now(), err)
			if j.composer != nil {
				defer time.AfterFunc(liveEnd, j.composer.cancel).Stop()
			}
		}
		j.awaitUpload(ctx, j.leg.upload)
	}
	if !last {
		return
	}
	j.follower.hurry()
	var results []compose.Result
	var err error
	var lacks shortfall
	var waiting []mesh.NodeID
	switch {
	case r.StartedAt.IsZero():
	case r.Transient():
		results, err = j.endTransient(ctx)
	default:
		lacks, waiting = j.collectLegs(ctx, r)
		results, err = j.compose(ctx)
	}
	if ctx.Err() != nil {
		return // the next start goes on
	}
	if err != nil && j.s.cfg.Compose == ComposeOnWorker {
		_ = compose.Withdraw(ctx, j.s.storage, j.id) // the job has secrets; if the storage is away, its worker removes it
	}
	shedIfDelivered := j.s.shedder(r)
	endedAt := now()
	end := func(r *Recording) {
		r.await(waiting, lacks, j.webhooks)
		r.conclude(results, err, lacks)
		r.EndedAt = endedAt
		shedIfDelivered(r)
	}
	if j.mirrorEnd(ctx, end); ctx.Err() != nil {
		return
	}
	r = j.update(end)
	if r == nil || r.Request.Kind.rule() {
		return
	}
	j.s.metrics.ended.WithLabelValues(string(r.State)).Inc()
	if r.State == Failed {
		j.log.Warn("recording failed", "err", r.Error)
	} else {
		j.log.Info("recording ended", "state", r.State, "duration", r.Duration().Round(time.Second).String())
	}
}

// conclude sets the final state from what the composer returned, and what its sources lack.
func (r *Recording) conclude(results []compose.Result, err error, lacks shortfall) {
	r.Details, r.Progress = "", 0
	r.Error, r.Warning = sentences(r.Error, lacks.lost), sentences(lacks.gaps, r.Warning)
	if results != nil {
		r.setResults(results)
	}
	empty := r.StartedAt.IsZero() || errors.Is(err, compose.ErrEmpty)
	made := len(results) == 0
	for _, result := range results {
		made = made || result.Error == ""
		r.Details, r.Warning = cmp.Or(r.Details, result.Error), cmp.Or(r.Warning, first(result.Warnings))
	}
	switch {
	case r.Error != "":
		r.State = Failed
	case empty:
		r.State, r.Error = Aborted, "nothing was recorded: nobody who had consented sent media"
	case err != nil:
		r.State, r.Error = Failed, fmt.Sprintf("%v; the sources are in the storage as %s", err, r.ID)
	case !made:
		r.State, r.Error, r.Details = Failed, r.Details, ""
	case r.AtLimit:
		r.State, r.Error = LimitReached, "the recording reached recording.max_duration"
	default:
		r.State = Complete
	}
}

// sentences joins the texts that are not empty.
func sentences(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

// causeOf names why a storage cannot be used, without what differs between attempts.
func causeOf(err error) string {
	if errors.Is(err, storage.ErrKey) {
		return "a file is encrypted with another key: set that as recording.storage.key or old_key"
	}
	for _, cause := range []error{storage.ErrCredentials, storage.ErrRegion, storage.ErrNoBucket, storage.ErrFull} {
		if errors.Is(err, cause) {
			return cause.Error()
		}
	}
	return storage.ErrUnavailable.Error()
}

func (j *job) note(details string) {
	if r, _ := j.state(); r.Details != details {
		j.update(func(r *Recording) { r.Details = details })
	}
}

// awaitUpload returns when a leg is in the storage. The spool goes on without a job that is superseded or whose node stops.
func (j *job) awaitUpload(ctx context.Context, upload *storage.Upload) {
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for own := true; own && ctx.Err() == nil; _, own = j.state() {
		select {
		case <-upload.Done():
			return
		case <-tick.C:
			j.note(problemText(upload.Problem()))
		case <-ctx.Done():
		}
	}
	select {
	case <-upload.Done():
	case <-time.After(uploadAtExit):
	}
}

// compose makes the outputs of a recording that has been uploaded, or waits for the live composer.
// That one has begun without the legs that have arrived since, so its files are made again.
func (j *job) compose(ctx context.Context) ([]compose.Result, error) {
	if c := j.composer; c != nil {
		<-c.done
		if r, _ := j.state(); c.err != nil || j.earlier.arrivals.Load() == 0 || !r.storesMedia() {
			return c.results, c.err
		}
	}
	r, own := j.state()
	if !own {
		return nil, context.Canceled
	}
	release, err := j.s.awaitComposer(ctx, r.project())
	if err != nil {
		return nil, err
	}
	defer release()
	for {
		j.note("")
		results, err := j.runComposer(ctx, false)
		if _, own := j.state(); err == nil || !own || ctx.Err() != nil {
			return results, err
		}
		problem := j.share.store.Check(ctx)
		if !errors.Is(problem, storage.ErrUnavailable) {
			return results, err
		}
		j.note(problemText(problem))
		wait.For(ctx, storageRetry)
	}
}

// awaitComposer waits for the project's turn, and then for one of the node's composers. Workers have a queue.
func (s *Service) awaitComposer(ctx context.Context, p mesh.Project) (release func(), _ error) {
	if s.cfg.Compose != ComposeOnNode {
		return func() {}, nil
	}
	s.mu.Lock()
	turns := s.shareLocked(p).composers
	s.mu.Unlock()
	select {
	case turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case s.composers <- struct{}{}:
		return func() { <-s.composers; <-turns }, nil
	case <-ctx.Done():
		<-turns
		return nil, ctx.Err()
	}
}

func (s *Service) workDir(id string) string { return filepath.Join(s.deps.Dir, "work", id) }

func (s *Service) taskOf(r *Recording) compose.Job {
	task := r.Request.Job
	task.ID, task.Store, task.Within, task.WorkDir = r.ID, s.storage, folderOf(r.project()), s.workDir(r.ID)
	if r.Apart {
		task.Within = path.Dir(r.Folder())
	}
	task.Layout = "" // the timeline has the first one, and each change
	task.Leg, task.Node, task.OwnDisk = r.Leg, string(r.Node), !s.cfg.shared()
	return task
}

func (j *job) runComposer(ctx context.Context, live bool) ([]compose.Result, error) {
	if err := j.awaitPaths(ctx); err != nil {
		return nil, err
	}
	r, _ := j.state()
	task := j.s.taskOf(r)
	task.Live, task.Latest = live, j.latestOutputs
	withStreams := func(results []compose.Result) []compose.Result { return results }
	if !live && j.composer != nil {
		withStreams = withoutStreams(&task, j.composer.results)
	}
	task.Guard(j.s.policy(r.project()))
	var reported time.Time
	progress := func(p compose.Progress) {
		if time.Since(reported) < time.Second {
			return
		}
		if reported = time.Now(); r.Transient() {
			j.leg.window.composed.Store(int64(p.Done))
		}
		j.update(func(r *Recording) {
			if r.setResults(withStreams(p.Outputs)); p.Total > 0 {
				r.Progress = min(1, float64(p.Done)/float64(p.Total))
			}
		})
	}
	results, err := j.s.runTask(ctx, task, progress)
	return withStreams(results), err
}

// withoutStreams leaves a task only its files. The function that it returns adds what the streams have had to its results.
func withoutStreams(task *compose.Job, had []compose.Result) func([]compose.Result) []compose.Result {
	outputs := slices.Clone(task.Outputs)
	for i := range outputs {
		if outputs[i].Format.Stream() {
			outputs[i].RemovedAt = now()
		}
	}
	task.Outputs, task.AwaitsStreams, task.Latest = outputs, false, nil
	return func(results []compose.Result) []compose.Result {
		for i := range min(len(results), len(had), len(outputs)) {
			if outputs[i].Format.Stream() {
				results[i] = had[i]
			}
		}
		return results
	}
}

func (s *Service) runTask(
	ctx context.Context, task compose.Job, progress func(compose.Progress),
) ([]compose.Result, error) {
	switch command := s.cfg.ComposeCommand; {
	case s.cfg.Compose == ComposeOnWorker:
		return compose.Submit(ctx, task, progress)
	case len(command) > 0:
		return compose.Exec(ctx, command, task, progress)
	}
	return compose.Run(ctx, task, progress)
}

// composer composes a recording while it runs.
type composer struct {
	cancel  func()
	done    chan struct{} // closed after the fields below are set
	results []compose.Result
	err     error
}

// composeLive starts the composer. Service.create has counted it; one that another node has left goes on also above Config.Composers.
func (j *job) composeLive(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	c := &composer{cancel: cancel, done: make(chan struct{})}
	j.composer = c
	j.wg.Go(func() {
		defer close(c.done)
		c.results, c.err = j.runComposer(ctx, true)
	})
}

// failure returns why a live composer has ended before its recording, or nil.
func (c *composer) failure() error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return cmp.Or(c.err, errors.New(cmp.Or(first(c.results).Error, "the composer has ended")))
	default:
		return nil
	}
}
