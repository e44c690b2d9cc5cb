package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// Figure summarizes one measure over the trials, in milliseconds.
type Figure struct {
	N   int     `json:"n"`
	P50 float64 `json:"p50_ms"`
	P95 float64 `json:"p95_ms"`
	Max float64 `json:"max_ms"`
}

// Report is the result of all trials of one scenario.
type Report struct {
	Scenario  Scenario  `json:"scenario"`
	Trials    int       `json:"trials"`
	Disturbed int       `json:"disturbed"` // trials that the machine disturbed; not in the figures, and replaced by others
	Video     Figure    `json:"video_gap"`
	AudioTwin Figure    `json:"audio_gap_with_twin"`
	Audio     Figure    `json:"audio_gap_without_twin"`
	Picture   Figure    `json:"picture"` // of the trials in which a keyframe arrived
	BackVideo Figure    `json:"back_video_gap"`
	BackAudio Figure    `json:"back_audio_gap"`
	Returned  int       `json:"returned"` // trials in which media returned to the previous route in time
	Outcomes  []Outcome `json:"outcomes"`
}

// Run runs the trials of a scenario in real time, Config.Parallel at a time. It replaces trials that the machine disturbed, at most
// Config.Trials of them. Run calls done, which may be nil, after each trial, one call at a time. If ctx ends or a trial fails, it
// returns the results so far and the error.
func Run(ctx context.Context, cfg Config, log *slog.Logger, done func(Outcome)) (*Report, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	var outcomes []Outcome
	seed := cfg.Seed << 20
	left, spare := cfg.Trials, cfg.Trials
	for left > 0 {
		more, err := runBatch(ctx, cfg, seed, left, log, done)
		outcomes = append(outcomes, more...)
		if err != nil {
			return NewReport(cfg.Scenario, outcomes), err
		}
		seed += uint64(left)
		disturbed := 0
		for _, o := range more {
			if o.Disturbed() {
				disturbed++
			}
		}
		left = min(disturbed, spare)
		spare -= left
	}
	return NewReport(cfg.Scenario, outcomes), nil
}

// runBatch runs n trials, whose seeds start with first.
func runBatch(ctx context.Context, cfg Config, first uint64, n int, log *slog.Logger, done func(Outcome)) ([]Outcome, error) {
	var mu sync.Mutex
	var outcomes []Outcome
	var errs []error
	var wg sync.WaitGroup
	slots := make(chan struct{}, cfg.Parallel)
	for i := range uint64(n) {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			defer func() { <-slots }()
			o, err := Trial(ctx, cfg, first+i, log)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				return
			}
			outcomes = append(outcomes, o)
			if done != nil {
				done(o)
			}
		})
	}
	wg.Wait()
	return outcomes, errors.Join(append(errs, ctx.Err())...)
}

// NewReport summarizes trials.
func NewReport(s Scenario, outcomes []Outcome) *Report {
	r := &Report{Scenario: s, Trials: len(outcomes), Outcomes: outcomes}
	slices.SortFunc(r.Outcomes, func(a, b Outcome) int { return int(int64(a.Seed) - int64(b.Seed)) })
	var video, twin, audio, picture, backVideo, backAudio []float64
	for _, o := range outcomes {
		if o.Disturbed() {
			r.Disturbed++
			continue
		}
		video = append(video, o.Video)
		if o.Twin {
			twin = append(twin, o.Audio)
		} else {
			audio = append(audio, o.Audio)
		}
		if o.Picture > 0 {
			picture = append(picture, o.Picture)
		}
		if o.Returned {
			r.Returned++
			backVideo, backAudio = append(backVideo, o.BackVideo), append(backAudio, o.BackAudio)
		}
	}
	r.Video, r.AudioTwin, r.Audio, r.Picture = figure(video), figure(twin), figure(audio), figure(picture)
	r.BackVideo, r.BackAudio = figure(backVideo), figure(backAudio)
	return r
}

// figure summarizes values. Quantiles are by nearest rank.
func figure(v []float64) Figure {
	return Figure{N: len(v), P50: stats.Quantile(v, 0.5), P95: stats.Quantile(v, 0.95), Max: stats.Quantile(v, 1)}
}

// WriteTable writes reports as a Markdown table.
func WriteTable(w io.Writer, reports []*Report) error {
	var err error
	line := func(format string, args ...any) {
		if err == nil {
			_, err = fmt.Fprintf(w, format+"\n", args...)
		}
	}
	line("| what failed | what is measured | trials | p50 | p95 | max |")
	line("|---|---|---|---|---|---|")
	for _, r := range reports {
		for _, f := range []struct {
			name string
			Figure
		}{
			{"video, longest gap", r.Video},
			{"keyframe after", r.Picture},
			{"audio sent by two routes, longest gap", r.AudioTwin},
			{"audio sent by one route, longest gap", r.Audio},
			{"return to the old route: video, longest gap", r.BackVideo},
			{"return to the old route: audio, longest gap", r.BackAudio},
		} {
			if f.N > 0 {
				line("| %s | %s | %d | %.0f ms | %.0f ms | %.0f ms |", r.Scenario, f.name, f.N, f.P50, f.P95, f.Max)
			}
		}
		if n := r.Trials - r.Disturbed - r.Returned; r.Scenario == BlackHole && n > 0 {
			line("| %s | did not return in time | %d | | | |", r.Scenario, n)
		}
		if r.Disturbed > 0 {
			line("| %s | left out, disturbed by the machine | %d | | | |", r.Scenario, r.Disturbed)
		}
	}
	return err
}
