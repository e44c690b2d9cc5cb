package call

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// perception is a report of web/e2e/perceived.mjs.
type perception struct {
	Voices map[string]voice // by speaker; "" is the person's own
	Frames []struct {
		Who     string
		At, Age int64
		Width   int
		SSIM    *float64
	}
	Reconnects int
}

// UnmarshalText reads JSON that has come as a string.
func (p *perception) UnmarshalText(text []byte) error {
	type plain perception
	return json.Unmarshal(text, (*plain)(p))
}

// Perceived compares what a person saw and heard with what went into the other's camera and microphone.
type Perceived struct {
	Stale      float64        `json:"stale"`           // share of the time, see cellular.StaleAfter
	Width      float64        `json:"fresh_width_px"`  // mean over the rest
	SSIM       *float64       `json:"ssim"`            // median of a frame each second, at the camera's size
	Late       float64        `json:"late"`            // share of speech that was late or lost, see cellular.LateAfter
	Lost       float64        `json:"lost"`            // share that was lost
	MouthToEar *float64       `json:"mouth_to_ear_ms"` // median, without the delay of a real microphone and loudspeaker
	Reconnects int            `json:"reconnects"`      // of the receiver, resumes included
	Bound      cellular.Bound `json:"bound"`
	Recoveries []Recovery     `json:"recoveries,omitempty"`

	frames []cellular.Frame
	speech []syllable
}

// Recovery is what followed a stall, in milliseconds since its end. A value is null if the media did not come back.
type Recovery struct {
	Stall      float64  `json:"stall_ms"`
	Audio      *float64 `json:"audio_back_ms"`
	Video      *float64 `json:"fresh_video_ms"`
	AudioDelay *float64 `json:"added_audio_delay_ms"` // in the second before recoveryTime, compared with the seconds before the stall
	VideoDelay *float64 `json:"added_video_delay_ms"`
}

// recoveryTime is how long after a stall the delay is compared. Only stalls with that much time on both sides are judged.
const recoveryTime = 5 * time.Second

func milliseconds(d time.Duration) float64 { return float64(d.Milliseconds()) }

func median(values []float64) *float64 {
	if len(values) == 0 {
		return nil
	}
	return new(stats.Median(values))
}

func voicesOf(messages []message, who string) (all []voice) {
	for _, m := range messages {
		if v, ok := m.Perception.Voices[who]; ok {
			all = append(all, v)
		}
	}
	return all
}

// perceive judges a period by the messages of a sender, whose name is who, and of a receiver.
func perceive(sender, receiver []message, who string, from, to time.Time) *Perceived {
	p := &Perceived{}
	var ssims, delays []float64
	for _, m := range receiver {
		p.Reconnects += m.Perception.Reconnects
		for _, f := range m.Perception.Frames {
			if f.Who != who {
				continue
			}
			p.frames = append(p.frames, cellular.Frame{Captured: time.UnixMilli(f.At - f.Age), Shown: time.UnixMilli(f.At), Width: f.Width})
			if f.SSIM != nil && f.At >= from.UnixMilli() && f.At < to.UnixMilli() {
				ssims = append(ssims, *f.SSIM)
			}
		}
	}
	slices.SortStableFunc(p.frames, func(a, b cellular.Frame) int { return a.Shown.Compare(b.Shown) })
	p.Stale, p.Width = cellular.Stale(p.frames, from, to)
	p.speech = recognise(spectrogram(voicesOf(sender, ""), from, to.Sub(from)), spectrogram(voicesOf(receiver, who), from, to.Sub(from)+longestDelay))
	inTime := 0
	for _, s := range p.speech {
		if s.heard {
			if delays = append(delays, milliseconds(s.delay)); s.delay <= cellular.LateAfter {
				inTime++
			}
		}
	}
	said := float64(max(len(p.speech), 1))
	p.Late, p.Lost = 1-float64(inTime)/said, 1-float64(len(delays))/said
	p.SSIM, p.MouthToEar = median(ssims), median(delays)
	return p
}

// point is a value at a time since the start of the measurement.
type point struct {
	at    time.Duration
	value float64
}

// delays returns the milliseconds by which speech and frames were delayed, at the times at which they were played.
func (p *Perceived) delays(from time.Time) (audio, video []point) {
	for _, s := range p.speech {
		if s.heard {
			audio = append(audio, point{s.said + s.delay, milliseconds(s.delay)})
		}
	}
	for _, f := range p.frames {
		video = append(video, point{f.Shown.Sub(from), milliseconds(f.Shown.Sub(f.Captured))})
	}
	return audio, video
}

func (p *Perceived) judgeStalls(stalls []cellular.Stall, from, to time.Time) {
	audio, video := p.delays(from)
	stalls = slices.Concat([]cellular.Stall{{To: from}}, stalls, []cellular.Stall{{From: to}})
	for i := 1; i+1 < len(stalls); i++ {
		s := stalls[i]
		if min(s.From.Sub(stalls[i-1].To), stalls[i+1].From.Sub(s.To)) < recoveryTime {
			continue
		}
		r := Recovery{Stall: milliseconds(s.To.Sub(s.From))}
		r.Audio, r.AudioDelay = recovery(audio, s.From.Sub(from), s.To.Sub(from), longestDelay)
		r.Video, r.VideoDelay = recovery(video, s.From.Sub(from), s.To.Sub(from), cellular.StaleAfter)
		p.Recoveries = append(p.Recoveries, r)
	}
}

// recovery returns how long after a stall the first delay was below a limit, and how much delay the stall has added.
func recovery(delays []point, began, ended, limit time.Duration) (back, added *float64) {
	var before, after []float64
	for _, d := range delays {
		if back == nil && d.at >= ended && d.value < milliseconds(limit) {
			back = new(milliseconds(d.at - ended))
		}
		if d.at < began && d.at >= began-3*time.Second {
			before = append(before, d.value)
		} else if left := ended + recoveryTime - d.at; left >= 0 && left < time.Second {
			after = append(after, d.value)
		}
	}
	if len(before) > 0 && len(after) > 0 {
		added = new(stats.Median(after) - stats.Median(before))
	}
	return back, added
}
