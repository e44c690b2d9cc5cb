package compose

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// mix hands each block of the pass to the encoders of audio. It also writes the marks, and so runs without lanes too.
func (p *pass) mix(ctx context.Context, lanes []*lane) error {
	sources := map[string]*audioSource{}
	defer func() {
		for _, s := range sources {
			s.stop()
		}
	}()
	channels := map[string]timeline.Channel{} // by the name of the file
	m := &mixer{}
	if p.work != nil {
		m = &p.work.mixer
	}
	block, pcm := make([]float32, 2*blockSamples), []byte(nil)
	for position := toSamples(max(0, p.from-stretch)); ; position += blockSamples {
		t, chosen := fromSamples(position), p.plan.Load()
		if len(lanes) > 0 {
			p.chooseAudioSources(ctx, sources, chosen, t)
		}
		plan, err := p.reach(ctx, t)
		if err != nil {
			return err
		}
		if plan == nil {
			closeInputs(lanes)
			return nil
		}
		if plan != chosen && len(lanes) > 0 { // A file may have taken over from another meanwhile.
			p.chooseAudioSources(ctx, sources, plan, t)
		}
		if p.work != nil && t%stretch == 0 {
			data, _ := json.Marshal(mark{p.digestAt(plan, t), m}) // its numbers are finite
			p.work.marks.append(data)
		}
		for _, file := range plan.At(t).Sounds {
			if s := sources[file.Name]; s == nil || !s.fill(block, position, p.patience(t)) {
				continue
			}
			if file.Kind == timeline.Microphone && !p.job.Verbatim {
				m.level(file.Identity, block)
			}
			if _, known := channels[file.Name]; !known {
				channels[file.Name] = p.channelOf(plan, file)
			}
			m.add(block, channels[file.Name])
		}
		pcm = m.take(pcm[:0])
		for _, l := range lanes {
			if early := max(0, p.inputPosition(l.codec, l.begin)-position); early < blockSamples {
				if err := encode(ctx, l, pcm[early*ffmpeg.SampleBytes:]); err != nil {
					return err
				}
			}
		}
		p.mixed.Store(int64(t))
	}
}

// channelOf returns where a file is heard. With AlternateChannels, sources take turns in the order of their first files.
func (r *run) channelOf(plan *scene.Plan, file scene.File) timeline.Channel {
	if !r.job.AlternateChannels {
		return file.Channel
	}
	earlier := map[string]bool{}
	for _, f := range plan.Files {
		if f.Source == file.Source {
			break
		}
		if f.Kind.Audio() {
			earlier[f.Source] = true
		}
	}
	return []timeline.Channel{timeline.LeftChannel, timeline.RightChannel}[len(earlier)%2]
}

func (p *pass) chooseAudioSources(ctx context.Context, sources map[string]*audioSource, plan *scene.Plan, t time.Duration) {
	soon := plan.Between(t, t+lookahead)
	for _, s := range soon {
		for _, file := range s.Sounds {
			if sources[file.Name] == nil {
				sources[file.Name] = newAudioSource(ctx, p.run, file, max(t, s.At))
			}
		}
	}
	for name, source := range sources {
		if !slices.ContainsFunc(soon, func(s scene.Scene) bool { return slices.Contains(s.Sounds, source.file) }) {
			source.stop()
			delete(sources, name)
		}
	}
}
