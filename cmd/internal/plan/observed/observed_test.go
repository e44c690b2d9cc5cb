package observed

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

var noon = time.Date(2026, time.March, 4, 12, 0, 0, 0, time.UTC)

func prices(t *testing.T) (p plan.Prices) {
	require.NoError(t, userinput.DecodeYAML(plan.PricesFile, &p, ""))
	return p
}

func dublin() usage.Node {
	return usage.Node{ID: "eu-1", Latitude: 53, Longitude: -6, Capacity: 1000, Machine: usage.Machine{Region: "eu", Cores: 4, Memory: 8e9}}
}

// A week of calls whose number follows the time of day, with an audience each evening. The plan for its scenario has the same load.
func TestScenarioOfAWeek(t *testing.T) {
	h, seconds := usage.NewHistory(), usage.Interval.Seconds()
	for now := noon.AddDate(0, 0, -8); now.Before(noon); now = now.Add(usage.Interval) {
		busy := 1
		if now.Hour() >= 18 {
			busy = 5
		}
		var s usage.Sample
		// This node has half of the region's people: the other one is gone.
		for range busy {
			s.AddRoom(&usage.Room{People: 2, Senders: 2, Here: 2, Cameras: 1, Regions: []string{"eu"}, Recorded: true}, false)
			s.AddRoom(&usage.Room{People: 6, Senders: 6, Here: 6, Cameras: 3, Regions: []string{"eu", "gone"}}, false)
		}
		here := 8 * float64(busy)
		s.Sums.Joins = here * seconds / 600
		if now.Hour() == 20 {
			s.AddRoom(&usage.Room{People: 200, Senders: 2, Here: 100, SendersHere: 1, Microphones: 1, Cameras: 1}, now.Minute()+now.Second() > 0)
			here += 100
		}
		s.AddCountry("DE", 3)
		s.AddCountry("FR", 1)
		s.AddCountry("ZZ", 1)
		s.Level.Participants, s.Level.Viewers, s.Sums.Seats, s.Sums.Devices = 2*here, 2*s.Level.Viewers, here*seconds, 500*seconds
		s.Sums.Counters = usage.Counters{
			Rings: 1, Pushes: 3, AudioPackets: 60 * here * seconds, AudioBytes: 6000 * here * seconds,
			VideoPackets: 100 * here * seconds, VideoBytes: 94_000 * here * seconds, RelayedBytes: 10_000 * here * seconds,
		}
		h.Add(now, s, s.Level)
	}
	in, notes, err := Scenario(usage.Report{Time: noon, Nodes: []usage.Node{dublin()}, Regions: map[string]usage.History{"eu": h}}, prices(t))
	require.NoError(t, err)
	require.NoError(t, in.Validate(prices(t)))
	require.Equal(t, "The scenario comes from 7 days of the mesh's history.", notes[0])
	require.Equal(t, "eu-west-1", in.Regions["eu"].Place)
	require.Equal(t, map[string]float64{"eu": 48}, in.Calls)
	require.Equal(t, map[int]float64{2: 0.5, 6: 0.5}, in.Sizes)
	require.Equal(t, []float64{10, 0.5, 2.5, 0.5, 0.25, 0.1}, []float64{in.Minutes, in.VideoShare, in.Peak, in.Trough, in.Recording.Share, in.Relayed})
	require.Equal(t, []float64{1000, 480, 3}, []float64{in.Rings.Devices, in.Rings.PerHour, in.Rings.Pushes})
	require.Equal(t, map[string]map[string]float64{"eu": {"DE": 0.6, "FR": 0.2}}, in.People)
	require.Equal(t, []plan.Audience{{From: "eu", Microphones: 2, Cameras: 2, Viewers: map[string]float64{"eu": 198}, Minutes: 60, PerMonth: 30.4, AtOnce: 1}}, in.Audiences)

	clients := 32 + 200.0/24
	sound, picture := in.ToClients()
	require.InEpsilon(t, clients*60, sound.Packets, 0.01)
	require.InEpsilon(t, clients*(6000+60*wireBytes), sound.Bytes, 0.01)
	require.InEpsilon(t, clients*(94_000+100*wireBytes), picture.Bytes, 0.01)
	require.InEpsilon(t, 80+200, plan.Make(in, plan.DefaultCalibration(), prices(t)).Regions[0].Load.Clients, 0.01)
}

// Direct calls lower the traffic of a scenario by their share, and not by its bitrates.
func TestScenarioHasTheDirectShare(t *testing.T) {
	scenario := func(direct int) plan.Input {
		h, seconds := usage.NewHistory(), usage.Interval.Seconds()
		for now := noon.Add(-time.Hour); now.Before(noon); now = now.Add(usage.Interval) {
			var s usage.Sample
			for i := range 10 {
				r := usage.Room{People: 2, Senders: 2, Here: 2, Cameras: 2, Regions: []string{"eu"}}
				if i < direct {
					r.Direct = 2
				}
				s.AddRoom(&r, false)
			}
			served := float64(20-2*direct) * seconds
			s.Level.Participants, s.Sums.Seats, s.Sums.Joins = 20, 20*seconds, 20*seconds/500
			s.Sums.Counters = usage.Counters{AudioPackets: 25 * served, AudioBytes: 2500 * served, VideoPackets: 150 * served, VideoBytes: 150_000 * served}
			h.Add(now, s, s.Level)
		}
		in, _, err := Scenario(usage.Report{Time: noon, Nodes: []usage.Node{dublin()}, Regions: map[string]usage.History{"eu": h}}, prices(t))
		require.NoError(t, err)
		require.NoError(t, in.Validate(prices(t)))
		return in
	}
	without, with := scenario(0), scenario(7)
	require.Zero(t, without.Direct)
	require.InDelta(t, 0.707, with.Direct, 0.001, "each call spends 5 of its 500 s on the mesh first")
	require.InEpsilon(t, without.Media.Encodings[0].Bitrate, with.Media.Encodings[0].Bitrate, 0.05)
}

// grown returns a mesh of one node whose daily peak was f(days from now), and half of that at weekends.
func grown(days int, f func(day float64) float64) usage.Report {
	h := usage.NewHistory()
	for day := -days; day <= 0; day++ {
		now := noon.AddDate(0, 0, day)
		n := f(float64(day))
		if now.Weekday() == time.Saturday || now.Weekday() == time.Sunday {
			n /= 2
		}
		l := usage.Level{Participants: n, CPU: n / 5000, Egress: n * 1e5, Memory: 1e8 + n*1e5, Nodes: 1, Capacity: 1000}
		h.Add(now, usage.Sample{Level: l}, l)
	}
	return usage.Report{Time: noon, Nodes: []usage.Node{dublin()}, Regions: map[string]usage.History{"eu": h}}
}

func foresee(t *testing.T, r usage.Report, growth float64) (Region, string) {
	in := plan.DefaultInput()
	in.Regions = map[string]plan.Region{"eu": {Cloud: "aws", Place: "eu-west-1", Machine: "c5.xlarge"}}
	f := Foresee(r, in, plan.DefaultCalibration(), prices(t), growth)
	var text strings.Builder
	require.NoError(t, f.WriteTable(&text))
	return f.Regions[0], text.String()
}

func daysAhead(t *testing.T, date string) float64 {
	day, err := time.Parse(time.DateOnly, date)
	require.NoError(t, err)
	return day.Sub(noon).Hours()/24 + 0.5
}

func TestDates(t *testing.T) {
	doubling := func(day float64) float64 { return 250 * math.Exp2(day/50) }
	flat := func(float64) float64 { return 250 }
	for name, c := range map[string]struct {
		report      usage.Report
		growth      float64
		state, text string
		days        float64
	}{
		"by a share":           {grown(60, doubling), 0, "dated", "+52.4 %, seen in 8 weeks", 100},
		"by an amount":         {grown(60, func(day float64) float64 { return 250 + 3*day }), 0, "dated", "seen in 8 weeks", 250},
		"three weeks":          {grown(22, doubling), 0, "dated", "seen in 3 weeks", 100},
		"a day less":           {grown(21, doubling), 0, "too_little_history", "`--growth 10%`", 0},
		"the flag":             {grown(2, flat), 1, "dated", "+100.0 %, from --growth |", 2 * daysPerMonth},
		"the flag and history": {grown(60, doubling), 1, "dated", "from --growth; +52.4 %, seen", 2 * daysPerMonth},
		"flat":                 {grown(60, flat), 0, "no_growth", "no date: no clear growth", 0},
		"shrinking":            {grown(60, func(day float64) float64 { return 250 - day }), 0, "no_growth", "-1", 0},
		"slow":                 {grown(2, flat), 0.01, "beyond_two_years", "not within two years", 0},
		"full":                 {grown(2, func(float64) float64 { return 1000 }), 0, "full", "**now**", 0},
		"idle":                 {grown(60, func(float64) float64 { return 0 }), 1, "idle", "cores | 0 |", 0},
		"silent":               {usage.Report{Time: noon, Nodes: []usage.Node{dublin()}}, 1, "unknown", "cores | – | – | – | +100.0 %, from --growth | no date: no figures", 0},
	} {
		r, text := foresee(t, c.report, c.growth)
		require.Equal(t, c.state, r.State, name)
		require.Contains(t, text, c.text, name)
		if c.days == 0 {
			require.Empty(t, r.FullOn, name)
		} else {
			require.InDelta(t, c.days, daysAhead(t, r.FullOn), 1+c.days/50, name)
		}
	}
}

// With days that scatter by a fifth, the range mostly has the true date, and a load that does not grow seldom gets one.
func TestDatesWithScatter(t *testing.T) {
	random, within, invented := rand.New(rand.NewPCG(1, 2)), 0, 0
	for range 100 {
		noisy := func(doubles float64) []trend {
			return trendsOf(weeksOf(grown(60, func(day float64) float64 {
				return 250 * math.Exp2(day/doubles) * (0.8 + 0.4*random.Float64())
			}).Regions["eu"].Peaks, usage.DayOf(noon)))
		}
		if least, most := rangeOf(noisy(50), 0, 4); least <= 100 && most >= 100 {
			within++
		}
		if noisy(math.Inf(1))[0].rises() {
			invented++
		}
	}
	require.GreaterOrEqual(t, within, 80)
	require.LessOrEqual(t, invented, 10)
}

func TestFirstResource(t *testing.T) {
	for want, l := range map[string]usage.Level{
		"cpu": {CPU: 0.6}, "network": {Egress: 0.75e9}, "memory": {Memory: 2.44e9}, "participants": {Participants: 1000},
	} {
		r := grown(0, func(float64) float64 { return 1 })
		l.Nodes, l.Capacity, l.Participants = 2, 2000, max(l.Participants, 2) // One node has been scaled away since.
		r.Regions["eu"].Hours[noon.Unix()/3600] = usage.Hour{Peak: l}
		got, _ := foresee(t, r, 0)
		require.Equal(t, want, got.First)
		require.InEpsilon(t, 2, got.Headroom, 0.01, want)
	}
}

func TestPlaceOfANode(t *testing.T) {
	n := dublin()
	for zone, want := range map[string]string{"": "eu-west-1", "europe-west1-b": "europe-west1", "fsn1-dc14": "fsn1", "us-east-1a": "us-east-1"} {
		n.Zone = zone
		require.Equal(t, want, placeOf(n, prices(t)).Place)
	}
}
