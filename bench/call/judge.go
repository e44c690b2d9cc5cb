package call

import (
	"slices"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// View is what one person saw and heard of another during the measurement. Values are milliseconds unless the name says otherwise.
type View struct {
	From      string   `json:"from"` // home-1, away-1 and so on
	To        string   `json:"to"`
	First     *float64 `json:"first_picture_ms"` // time since both had joined; null if there was none
	Frozen    float64  `json:"frozen_s"`
	Freezes   int      `json:"freezes"`
	Still     float64  `json:"longest_still_ms"`
	Concealed *float64 `json:"concealed"`    // share of concealed audio; null if that person did not speak
	Delay     *float64 `json:"delay_ms"`     // camera to screen, median; null if the time could not be read from any picture
	DelayP95  *float64 `json:"delay_p95_ms"` // 95th percentile
	FPS       float64  `json:"fps"`
	Width     int      `json:"width_px"` // at the end
	Rate      int64    `json:"video_bps"`
	NACKs     int64    `json:"nacks"`
	PLIs      int64    `json:"plis"`
	Lost      int64    `json:"lost_packets"`

	Perceived *Perceived `json:"perceived,omitempty"` // with Config.Network
}

// judge evaluates what a person received of another between two times. joined is when both had joined. Times are milliseconds since
// 1970.
func judge(samples []stage.Sample, who string, joined, from, to int64) View {
	var frames, delays []int64
	for i := range samples {
		x := samples[i].Source(who, "video")
		frames = append(frames, x.Shown...)
		if samples[i].At > from && samples[i].At <= to {
			delays = append(delays, x.Delays...)
		}
	}
	v := View{From: who}
	if i := slices.IndexFunc(frames, func(at int64) bool { return at >= joined }); i >= 0 {
		v.First = new(float64(frames[i] - joined))
	}
	v.freezes(frames, from, to)
	slices.Sort(delays)
	if n := len(delays); n > 0 {
		v.Delay, v.DelayP95 = new(float64(delays[n/2])), new(float64(delays[n*95/100]))
	}
	v.Concealed = new(1.0) // if nothing arrived
	counted := stage.Window(samples, from, to)
	if len(counted) < 2 {
		return v
	}
	since := func(kind string, counter func(stage.Source) int64) int64 {
		return stage.Since(counted, who, kind, counter)
	}
	if all := since("audio", func(s stage.Source) int64 { return s.Samples }); all > 0 {
		*v.Concealed = float64(since("audio", func(s stage.Source) int64 { return s.Concealed + s.Silent })) / float64(all)
	}
	last := counted[len(counted)-1]
	v.Width = last.Source(who, "video").Width
	v.Rate = since("video", stage.Source.Wire) * 8000 / max(last.At-counted[0].At, 1)
	v.NACKs = since("video", func(s stage.Source) int64 { return s.NACKs })
	v.PLIs = since("video", func(s stage.Source) int64 { return s.PLIs })
	v.Lost = since("video", func(s stage.Source) int64 { return s.Lost })
	return v
}

// A picture is frozen if it is shown for more than freezeTimes as long as the previous usualFrames on average, and for at least
// freezeMore longer (freezeCount in webrtc-stats).
const (
	usualFrames = 30
	freezeTimes = 3
	freezeMore  = 150 // ms
)

// freezes evaluates how long each picture was shown, within the given period.
func (v *View) freezes(frames []int64, from, to int64) {
	var usual []int64
	shown := 0
	last := from // if nothing was shown before
	for i, at := range append(slices.Clone(frames), to) {
		at = min(at, to)
		if i == 0 && at < from {
			last = at
			continue
		}
		gap := at - last
		if at > from {
			inside := float64(at - max(last, from))
			v.Still = max(v.Still, inside)
			if float64(gap) > limit(usual) {
				v.Frozen += inside / 1000
				v.Freezes++
			}
			shown++
		}
		if at == to {
			break
		}
		if usual = append(usual, gap); len(usual) > usualFrames {
			usual = usual[1:]
		}
		last = at
	}
	v.FPS = float64(max(shown-1, 0)) * 1000 / float64(to-from)
}

func limit(usual []int64) float64 {
	var sum int64
	for _, gap := range usual {
		sum += gap
	}
	average := float64(sum) / float64(max(len(usual), 1))
	return max(freezeTimes*average, average+freezeMore)
}
