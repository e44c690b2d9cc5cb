package recording

import (
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/services/recording/compose"
)

// This file adds streams to a running recording, and removes them.

// streamChange is done as a whole, or not at all.
type streamChange struct {
	Add    []compose.Output `json:",omitempty"`
	Remove []string         `json:",omitempty"` // URLs
}

func (s *Service) updateStreams(ctx context.Context, q *streamsRequest) (*Recording, *failure) {
	return s.control(ctx, q.ID, func(j *job, r *Recording) (*Recording, *failure) {
		if problem := s.checkAddresses(ctx, r.project(), q.Streams.Add); problem != nil {
			return nil, problem
		}
		return j.changeStreams(&q.Streams)
	})
}

// changeStreams returns nil without a problem if the recording is no longer this job's.
func (j *job) changeStreams(c *streamChange) (r *Recording, problem *failure) {
	// The stop is part of the same update, so that no stream is added to a recording that is about to lose it.
	r = j.update(func(r *Recording) {
		if !r.Records() {
			problem = r.unchangeable()
		} else if problem = r.changeStreams(c); problem == nil && !r.makesAny() {
			r.stop(now(), nil)
		}
	})
	if problem != nil {
		return nil, problem
	}
	return r, nil
}

func (r *Recording) makesAny() bool {
	for i := range r.Request.Job.Outputs {
		if r.makes(i) {
			return true
		}
	}
	return false
}

// makes reports whether an output has neither been removed nor failed.
func (r *Recording) makes(output int) bool {
	return r.Request.Job.Outputs[output].RemovedAt.IsZero() && (output >= len(r.Results) || r.Results[output].Error == "")
}

func (r *Recording) failedOutputs() (n int) {
	for _, result := range r.Results {
		if result.Error != "" {
			n++
		}
	}
	return n
}

// changeStreams keeps each output at its index, by which the composer's results are known. A removed stream loses its secrets.
func (r *Recording) changeStreams(c *streamChange) *failure {
	if !r.Request.Job.TakesStreams() {
		return fail(ErrState, "recording %s has no stream output: start one with a stream output, which may have no URLs", r.ID)
	}
	q := r.Request
	outputs := slices.Clone(q.Job.Outputs)
	find := func(url string) int {
		return slices.IndexFunc(outputs, func(o compose.Output) bool { return o.URL == url && o.Format.Stream() && o.RemovedAt.IsZero() })
	}
	remove := func(i int) { outputs[i].URL, outputs[i].RemovedAt = redactURL(outputs[i].URL), now() }
	for _, url := range c.Remove {
		i := find(url)
		if i < 0 {
			return fail(ErrNotFound, "recording %s has no stream to a URL that is to be removed: give it as it was added", r.ID)
		}
		remove(i)
	}
	for _, o := range c.Add {
		switch i := find(o.URL); {
		case !o.Format.Stream():
			return fail(ErrInvalid, "only streams can be added to a recording")
		case i >= len(q.Job.Outputs) || i >= 0 && (r.makes(i) || outputs[i].Generation > q.Job.Outputs[i].Generation):
			return fail(ErrExists, "recording %s has this stream to %.200s already", r.ID, redactURL(o.URL))
		case i >= 0: // it has failed, and is tried again
			remove(i)
		}
		o.AddedAt = now()
		outputs = withStream(outputs, o)
	}
	q.Job.Outputs = outputs
	job := q.Job
	job.ID, job.Store.Folder = r.ID, "/"
	if err := job.Validate(); err != nil {
		return fail(ErrInvalid, "%v", err)
	}
	r.Request = q
	r.setResults(r.Results)
	return nil
}

// withStream adds a stream. In a full list it takes the index of the stream that was removed longest ago.
func withStream(outputs []compose.Output, stream compose.Output) []compose.Output {
	oldest := -1
	for i, o := range outputs {
		if !o.RemovedAt.IsZero() && (oldest < 0 || o.RemovedAt.Before(outputs[oldest].RemovedAt)) {
			oldest = i
		}
	}
	if len(outputs) < compose.MaxListedOutputs || oldest < 0 {
		return append(outputs, stream)
	}
	stream.Generation = outputs[oldest].Generation + 1
	outputs[oldest] = stream
	return outputs
}

// setResults takes the composer's results, but not those of streams whose index another has taken since.
func (r *Recording) setResults(results []compose.Result) {
	r.Results = slices.Clone(results)
	for i, o := range r.Request.Job.Outputs {
		if i < len(results) && results[i].Generation < o.Generation {
			r.Results[i] = compose.Result{}
		}
	}
}

// latestOutputs is the Latest of the composer's job.
func (j *job) latestOutputs() []compose.Output {
	r, _ := j.state()
	return r.Request.Job.Outputs
}
