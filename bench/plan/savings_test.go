package plan

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

func readScenario(t *testing.T, name, change string) Input {
	t.Helper()
	b, err := os.ReadFile("../scenarios/" + name + ".yaml")
	require.NoError(t, err)
	in := DefaultInput()
	in.Sizes = nil
	require.NoError(t, userinput.DecodeYAML(b, &in, ""))
	if change != "" {
		require.NoError(t, userinput.DecodeYAML([]byte(change), &in, ""))
	}
	require.NoError(t, in.Validate(DefaultPrices()))
	return in
}

// A saving is what the plan gives when its change is written into the scenario.
func TestSavingsAreTrue(t *testing.T) {
	in := readScenario(t, "family-calls", "")
	p := Make(in, DefaultCalibration(), DefaultPrices())
	require.InEpsilon(t, 686_158, p.Total, 1e-5, "a scenario without the keys for savings keeps its price")
	require.InEpsilon(t, 55_800*730*9*2.09, p.ParticipantMinutes, 1e-6)

	list := Savings(in, DefaultCalibration(), DefaultPrices())
	require.Len(t, list, 3)
	for _, s := range list {
		require.InEpsilon(t, p.Total-s.Amount, Make(readScenario(t, "family-calls", s.Change), DefaultCalibration(), DefaultPrices()).Total, 1e-9, s.Change)
	}
}

func TestOnlyUnrecordedCallsOfTwoGoDirect(t *testing.T) {
	egress := func(change func(*Input)) float64 {
		in := readScenario(t, "family-calls", "")
		change(&in)
		_, before := in.ToClients()
		in.Direct = 1
		_, after := in.ToClients()
		return after.Packets / before.Packets
	}
	require.InDelta(t, 0.01, egress(func(in *Input) { in.Sizes = map[int]float64{2: 1} }), 0.005)
	require.InDelta(t, 1, egress(func(in *Input) { in.Sizes = map[int]float64{3: 1} }), 1e-9)
	require.InDelta(t, 1, egress(func(in *Input) { in.Recording.Share = 1 }), 1e-9)
}

// Under any ceilings, a planned participant stays below them unless audio alone is above, and gets no more than without them.
func TestPlannedCeilingsHold(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 75))
	for range 500 {
		people := []float64{float64(2 + r.IntN(9))}
		call, m := Call{Microphones: people, Cameras: people, Watchers: people}, DefaultMedia()
		free, _ := m.Loads(call, 0)
		m.SubscriberKbit, m.PublisherKbit = float64(200+r.IntN(3000)), float64(200+r.IntN(3000))
		loads, _ := m.Loads(call, 0)
		l := loads[0].Times(1 / people[0])
		require.LessOrEqual(t, stream{l.AudioOut + l.VideoOut, l.BytesOut}.srtpBits(), 1000*m.SubscriberKbit, "%+v", m)
		require.LessOrEqual(t, stream{l.AudioIn + l.VideoIn, l.BytesIn}.srtpBits(), 1000*m.PublisherKbit, "%+v", m)
		require.Positive(t, l.VideoOut)
		require.LessOrEqual(t, loads[0].BytesOut, free[0].BytesOut*(1+1e-9))
	}
}

func TestLossCostsOnlyBetweenRegions(t *testing.T) {
	clean := Make(readScenario(t, "family-calls", ""), DefaultCalibration(), DefaultPrices())
	lossy := Make(readScenario(t, "family-calls", "link_loss: 2%"), DefaultCalibration(), DefaultPrices())
	require.InEpsilon(t, clean.Egress, lossy.Egress, 0.001)
	require.Greater(t, lossy.Ocean, 1.1*clean.Ocean)
	require.Less(t, lossy.Ocean, 1.6*clean.Ocean)
}

func TestNoSavingTakesVideoAway(t *testing.T) {
	for _, s := range Savings(readScenario(t, "family-calls", "media: {subscriber_kbit: 300}"), DefaultCalibration(), DefaultPrices()) {
		require.NotContains(t, s.Change, "subscriber_kbit")
	}
}

func TestPlanSaysThatACeilingTakesVideoAway(t *testing.T) {
	caveats := func(change string) []string {
		return Make(readScenario(t, "family-calls", change), DefaultCalibration(), DefaultPrices()).Caveats
	}
	require.Empty(t, caveats("media: {subscriber_kbit: 150}"))
	require.Equal(t, []string{"With subscriber_kbit at 100, calls have only audio: video needs about 150 kbit/s or more."}, caveats("media: {subscriber_kbit: 100}"))
}

func TestDottedKeySaysHowToWriteIt(t *testing.T) {
	in := DefaultInput()
	require.ErrorContains(t, userinput.DecodeYAML([]byte("media.codec: vp9"), &in, ""), `write "codec:" indented on a line below "media:"`)
}
