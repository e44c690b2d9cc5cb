package layers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const ms = time.Millisecond

// cameraFlow returns a camera of 150, 500 and 1800 kbit/s with three temporal layers each. A microphone has 50 kbit/s.
func cameraFlow(id uint32, wanted rtpstream.EncodingSet) Flow {
	f := Flow{ID: id, Wanted: wanted, Layers: rtpstream.Everything(wanted).Layers, Encodings: 3}
	for e, rate := range []float64{150e3, 500e3, 1800e3} {
		f.Rates[e] = [numTemporals]float64{rate * 0.5, rate * 0.2, rate * 0.3}
	}
	return f
}

func microphoneFlow(id uint32) Flow {
	f := Flow{ID: id, Audio: true, Wanted: 1, Encodings: 1}
	f.Rates[0][0] = 50e3
	return f
}

func TestPlanLayers(t *testing.T) {
	const all = rtpstream.AllTemporal
	top := cameraFlow(2, 0b100)
	slow := cameraFlow(3, 0b100)
	slow.Layers = rtpstream.UpTo(slow.Wanted, rtpstream.Layers{}).Layers
	never := Flow{ID: 4, Wanted: 0b111, Layers: rtpstream.Everything(0b111).Layers, Encodings: 3}
	for _, x := range []struct {
		name   string
		flows  []Flow
		budget float64
		want   []Limit
		spent  float64
	}{
		{"no limit", []Flow{microphoneFlow(1), top}, 0, []Limit{Everything, Everything}, 1850e3},
		{"all fits", []Flow{microphoneFlow(1), top}, 1850e3, []Limit{Everything, Everything}, 1850e3},
		{"audio always", []Flow{top, microphoneFlow(1), microphoneFlow(5)}, 60e3, []Limit{Nothing, Everything, Everything}, 100e3},
		{"base layer first", []Flow{top, cameraFlow(5, 0b100)}, 160e3, []Limit{{Encoding: 0, Temporal: 0}, {Encoding: 0, Temporal: 0}}, 150e3},
		{"one more temporal layer", []Flow{top, cameraFlow(5, 0b100)}, 190e3, []Limit{{Encoding: 0, Temporal: 1}, {Encoding: 0, Temporal: 0}}, 180e3},
		{"a lower encoding stands in", []Flow{top}, 1000e3, []Limit{{Encoding: 2, Temporal: 0}}, 900e3},
		{"in full", []Flow{top}, 800e3, []Limit{{Encoding: 1, Temporal: all}}, 500e3},
		{"lower ones that are watched are sent as well", []Flow{cameraFlow(2, 0b111)}, 1600e3, []Limit{{Encoding: 2, Temporal: 0}}, 1550e3},
		{"what is not wanted costs nothing", []Flow{cameraFlow(2, 0)}, 10e3, []Limit{Everything}, 0},
		{"few frames wanted", []Flow{slow}, 900e3, []Limit{Everything}, 900e3},
		{"never seen", []Flow{never}, 1e6, []Limit{{Encoding: 1, Temporal: all}}, 750e3},
	} {
		t.Run(x.name, func(t *testing.T) {
			p := planFlows(x.flows, x.budget)
			require.Equal(t, x.want, p.limits)
			require.InDelta(t, x.spent, p.spent, 1)
		})
	}
}

// No flow gets a second encoding before every flow has a first one.
func TestPlanLayersIsFair(t *testing.T) {
	var flows []Flow
	for i := range uint32(8) {
		flows = append(flows, cameraFlow(i, 0b111))
	}
	for budget := 100e3; budget < 25e6; budget *= 1.07 {
		p := planFlows(flows, budget)
		require.LessOrEqual(t, p.spent, budget)
		least, most := p.limits[0], p.limits[0]
		for _, l := range p.limits {
			if l.Less(least) {
				least = l
			}
			if most.Less(l) {
				most = l
			}
		}
		require.LessOrEqual(t, most.Encoding-least.Encoding, int8(rtpstream.MaxEncodings-2))
		if least.Encoding >= 0 && most != Everything {
			require.LessOrEqual(t, most.Encoding-least.Encoding, int8(1))
		}
	}
	require.InDelta(t, 8*2450e3, planFlows(flows, 0).all, 1)
}

func TestLayerPlannerGoesDownAtOnceAndUpStepwise(t *testing.T) {
	var p Planner
	flows := []Flow{cameraFlow(1, 0b111), cameraFlow(2, 0b111), microphoneFlow(3)}
	now := time.Second
	require.Equal(t, []Limit{Everything, Everything, Everything}, p.Step(flows, 0, now))
	require.Zero(t, p.Held)
	now += 10 * ms
	low := p.Step(flows, 700e3, now)
	require.Equal(t, 2, p.Held)
	require.Less(t, low[0].Encoding, int8(2))
	require.InDelta(t, 4950e3, p.All, 1)

	steps := []time.Duration{}
	last := low
	for ; now < 10*time.Second; now += 25 * ms { // the path has its full capacity again
		next := p.Step(flows, 8e6, now)
		for i := range next {
			require.False(t, next[i].Less(last[i]))
			if next[i] != Everything {
				require.LessOrEqual(t, next[i].Encoding, last[i].Encoding+1)
			}
		}
		if next[0] != last[0] {
			steps = append(steps, now)
		}
		last = next
	}
	require.Zero(t, p.Held)
	require.GreaterOrEqual(t, len(steps), 3)
	for i := 1; i < len(steps); i++ {
		require.GreaterOrEqual(t, steps[i]-steps[i-1], stepTime)
	}
	require.Less(t, steps[len(steps)-1], 4*time.Second)
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Small changes of rates and budget change no layer.
func TestLayerPlannerStaysWhereItIs(t *testing.T) {
	var p Planner
	flows := []Flow{cameraFlow(1, 0b111), cameraFlow(2, 0b111), cameraFlow(3, 0b111)}
	p.Step(flows, 0, 0)
	var last []Limit
	changes := 0
	for i := range 400 {
		budget := 3e6
		if i%2 == 0 {
			budget *= 0.98
		}
		for f := range flows {
			flows[f] = cameraFlow(flows[f].ID, 0b111)
			for e := range flows[f].Rates {
				flows[f].Rates[e][0] *= 1 + 0.02*float64((i*7+f*3)%5-2)
			}
		}
		next := p.Step(flows, budget, time.Duration(i)*100*ms)
		if i > 50 {
			for f := range next {
				changes += b2i(next[f] != last[f])
			}
		}
		last = next
	}
	require.LessOrEqual(t, changes, 4)
}

// A step up that had to be undone is not repeated at once.
func TestLayerPlannerBacksOff(t *testing.T) {
	var p Planner
	flows := []Flow{cameraFlow(1, 0b111)}
	p.Step(flows, 0, 0)
	p.Step(flows, 700e3, ms)
	ups := 0
	for now := 10 * ms; now < 20*time.Second; now += 50 * ms {
		before := p.limits[1]
		budget := 1800e3
		if before.Encoding == 2 {
			budget = 700e3 // whatever the path seemed to carry, the step does not fit
		}
		p.Step(flows, budget, now)
		ups += b2i(before.Less(p.limits[1]))
	}
	require.Less(t, ups, 16)
}

// A flow that is new, or is wanted again, gets at once what fits.
func TestLayerPlannerServesNewFlows(t *testing.T) {
	var p Planner
	p.Step([]Flow{cameraFlow(1, 0b111)}, 9e6, time.Second)
	limits := p.Step([]Flow{cameraFlow(1, 0b111), cameraFlow(2, 0b100)}, 9e6, time.Second+ms)
	require.Equal(t, []Limit{Everything, Everything}, limits)
	limits = p.Step([]Flow{cameraFlow(1, 0b111), cameraFlow(2, 0b100)}, 3e6, time.Second+2*ms)
	require.True(t, limits[1].Less(Everything))
	limits = p.Step([]Flow{cameraFlow(2, 0b100), cameraFlow(3, 0b001)}, 3e6, time.Second+3*ms)
	require.Equal(t, Everything, limits[1])
	require.Len(t, p.limits, 2, "what ended is forgotten")
}

// If a stream has spatial layers, they are withheld before its temporal ones.
func TestPlanSpatialLayers(t *testing.T) {
	f := Flow{ID: 1, Wanted: 1, Layers: rtpstream.Everything(1).Layers, Encodings: 1}
	f.Rates[0] = [numTemporals]float64{60e3, 20e3, 20e3}
	f.Uppers[0] = [numUppers]float64{300e3, 900e3}
	for budget, want := range map[float64]Limit{
		0: Everything, 50e3: Nothing, 70e3: {}, 90e3: {Temporal: 1}, 200e3: {Temporal: rtpstream.AllTemporal},
		500e3: {Temporal: rtpstream.AllTemporal, Spatial: 1}, 1300e3: Everything,
	} {
		require.Equal(t, want, planFlows([]Flow{f}, budget).limits[0], budget)
	}
	f.Layers = rtpstream.UpTo(1, rtpstream.Layers{Spatial: 1, Temporal: 1}).Layers
	require.Equal(t, Everything, planFlows([]Flow{f}, 390e3).limits[0], "what is not wanted costs nothing")
	require.Equal(t, Limit{Temporal: 0}, planFlows([]Flow{f}, 70e3).limits[0])
	require.InDelta(t, 380e3, f.own(0), 1)
}
