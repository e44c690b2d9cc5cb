package plan

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// withCDN returns the test's prices with a CDN, whose second zone has the region "two".
func withCDN() Prices {
	table := prices()
	two := table.Clouds["a"].Places["two"]
	two.Site = &Site{City: "Two", Latitude: 1}
	table.Clouds["a"].Places["two"] = two
	table.CDNs = map[string]CDN{"fast": {Source: "z", Date: "2026-03", Zones: []CDNZone{
		{Egress: Tiers{{Price: 0.01}}, Requests: 1},
		{Cities: []string{"Two"}, Egress: Tiers{{UpTo: 1000, Price: 0.05}, {Price: 0.02}}, Requests: 2},
	}}}
	return table
}

// show has two events of an hour. Of 1,000 viewers in "one" and 3,000 in "two", a quarter gets WebRTC.
func show() Input {
	in, a := quiet(), broadcast()
	a.Viewers, a.WebRTC = map[string]float64{"one": 1000, "two": 3000}, new(1000.0)
	in.Calls, in.Audiences = nil, []Audience{a}
	in.HLS = HLS{Renditions: []Rendition{{360, 900e3}, {720, 1900e3}}, AudioRate: 100e3, Segment: 1, Caches: 10}
	return in
}

func TestViewersBeyondTheLimitGetHLS(t *testing.T) {
	in, table := show(), withCDN()
	require.NoError(t, in.Validate(table))
	p := Make(in, serviceCosts(), table)
	const (
		seconds       = 2 * 3600
		small, large  = 125e3 + 2*1000, 250e3 + 2*1000 // bytes per second, with two responses
		gbOne, gbTwo  = 750 * large * seconds / 1e9, 2250 * large * seconds / 1e9
		originGB      = 10 * (small + large) * seconds / 1e9
		requestsOfOne = 2 * seconds
	)
	require.InDelta(t, 750, p.Regions[2].Load.Clients, 1e-9)
	require.InEpsilon(t, gbOne+gbTwo, p.CDN.GB, 1e-9)
	require.InEpsilon(t, 3000*requestsOfOne, p.CDN.Requests, 1e-9)
	require.InEpsilon(t, 0.01*gbOne+0.05*1000+0.02*(gbTwo-1000), p.CDN.TrafficCost, 1e-9, "each zone has its own tiers")
	require.InEpsilon(t, (750+2*2250)*requestsOfOne/1e6, p.CDN.RequestCost, 1e-9)
	require.InEpsilon(t, originGB, p.CDN.OriginGB, 1e-9)
	require.InEpsilon(t, 0.25*1.25, p.Regions[0].Load.ComposeCores, 1e-9, "the stage's region composes 720 and 360 lines")
	require.InEpsilon(t, (1700e3/8+32e3/8+125e3+250e3)*seconds/1e9*30*24/730, p.Regions[0].StoredGB, 1e-9, "tracks and segments are kept")
	require.InEpsilon(t, p.Nodes+p.Egress+p.Ocean+p.CDN.TrafficCost+p.CDN.RequestCost, p.Total, 1e-9)
	require.InEpsilon(t, 4001*120, p.ParticipantMinutes, 1e-9)
	require.Contains(t, p.PricesOf, "fast 2026-03")
	require.Contains(t, table.Old(in, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)), "fast (2026-03, see z)")

	var text bytes.Buffer
	require.NoError(t, p.WriteTable(&text))
	require.Contains(t, text.String(), "| one | hls |")
	require.NotContains(t, text.String(), "bucket for recordings")

	free := table.CDNs["fast"]
	free.FreeOrigin = "a"
	table.CDNs["fast"] = free
	require.InEpsilon(t, 0.1*originGB, p.Total-Make(in, serviceCosts(), table).Total, 1e-6)

	in.HLS.Segment = 4
	require.InEpsilon(t, p.CDN.Requests/4, Make(in, serviceCosts(), table).CDN.Requests, 1e-9)
	in.Audiences[0].Cameras = 0
	require.InEpsilon(t, 3000*(100e3/8+500)*seconds/1e9, Make(in, serviceCosts(), table).CDN.GB, 1e-9, "without a camera there is only audio")
}

func TestEncodersInAPlan(t *testing.T) {
	in := show()
	a := &in.Audiences[0]
	a.WebRTC, a.Encoder = nil, &Encoder{}
	stage := func() RegionPlan { return made(t, in).Regions[0] }
	transcoded := stage()
	require.InDelta(t, transcodeCores, transcoded.Load.TranscodeCores, 1e-9)

	a.Encoder.Cores = 2.5
	require.InDelta(t, 2.5-transcodeCores, stage().Need.Cores-transcoded.Need.Cores, 1e-9)
	require.Equal(t, transcoded.Fleet.Capacity, stage().Fleet.Capacity, "transcoding turns no client away")

	a.Encoder = &Encoder{Passthrough: true}
	passed := stage()
	require.InDelta(t, 0.02, passed.Load.TranscodeCores, 1e-9, "only the audio is converted")
	payload := passed.Load.BytesOut - PacketOverhead*(passed.Load.AudioOut+passed.Load.VideoOut)
	require.InEpsilon(t, 1000*(6e6+96e3)/8, payload, 1e-9, "viewers get what OBS sends")
	in.Media.Codec, in.Media.SubscriberKbit = "vp9", 800
	require.Equal(t, passed, stage(), "video that passes through has no other codec or layer")
}

func randomShow(r *rand.Rand) Input {
	in := DefaultInput()
	in.Regions, in.Redundancy = map[string]Region{}, redundancies[r.IntN(3)]
	a := Audience{From: "us-east-1", Microphones: 1, Cameras: float64(r.IntN(4)), Viewers: map[string]float64{}, Minutes: 5 + 200*r.Float64(), PerMonth: float64(1 + r.IntN(30))}
	for _, place := range []string{"us-east-1", "eu-west-1", "sa-east-1"} {
		in.Regions[place], a.Viewers[place] = Region{Cloud: "aws", Place: place, Machine: "c5.xlarge"}, math.Pow(10, 4.5*r.Float64())
	}
	a.Encoder = []*Encoder{nil, {}, {Passthrough: true}}[r.IntN(3)]
	a.WebRTC = new(a.viewers() * r.Float64())
	in.Audiences = []Audience{a}
	return in
}

func TestDeliveryInvariants(t *testing.T) {
	c, table := DefaultCalibration(), DefaultPrices()
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		in, note := randomShow(r), fmt.Sprint("seed ", seed)
		require.NoError(t, in.Validate(table), note)
		a, d := in.Audiences[0], CompareDelivery(in, c, table)
		changed := func(change func(*Audience)) Plan {
			other := in
			other.Audiences = []Audience{a}
			change(&other.Audiences[0])
			return Make(other, c, table)
		}
		planned := changed(func(*Audience) {})
		require.Equal(t, planned.Total, d.Planned.Total, note)

		// The limits of webrtc_viewers are the two ways alone.
		all := changed(func(a *Audience) { a.WebRTC = nil })
		require.Equal(t, all, changed(func(a *Audience) { a.WebRTC = new(a.viewers()) }), note)
		require.Equal(t, all.Total, d.WebRTC.Total, note)
		require.Zero(t, all.CDN, note)
		require.Equal(t, changed(func(a *Audience) { a.WebRTC = new(0.0) }).Total, d.CDN.Total, note)

		// Every viewer gets one way, and a mix lies between the two.
		require.InEpsilon(t, all.ParticipantMinutes, planned.ParticipantMinutes, 1e-9, note)
		require.InEpsilon(t, d.CDN.CDN.GB*d.Planned.HLSViewers/a.viewers(), d.Planned.CDN.GB, 1e-9, note)
		require.LessOrEqual(t, d.CDN.Nodes, d.Planned.Nodes, note)
		require.LessOrEqual(t, planned.CDN.OriginGB, planned.CDN.GB*(1+1e-9), note)

		// A larger audience costs more, and adds no client to the mesh.
		factor := 1.1 + 3*r.Float64()
		larger := changed(func(a *Audience) {
			a.Viewers = maps.Clone(a.Viewers)
			for name := range a.Viewers {
				a.Viewers[name] *= factor
			}
		})
		require.Greater(t, larger.CDN.TrafficCost, planned.CDN.TrafficCost, note)
		require.Greater(t, larger.CDN.RequestCost, planned.CDN.RequestCost, note)
		require.Greater(t, larger.Total, planned.Total, note)
		for i, region := range planned.Regions {
			require.InEpsilon(t, region.Load.Clients, larger.Regions[i].Load.Clients, 1e-9, note)
		}
	}
}

func TestDeliveryNeedsAnAudienceAndACDN(t *testing.T) {
	in := show()
	require.Nil(t, CompareDelivery(quiet(), serviceCosts(), withCDN()))
	require.ErrorContains(t, in.Validate(prices()), "hls.cdn: the price table has none")
	in.Audiences[0].WebRTC, in.HLS = nil, HLS{}
	require.NoError(t, in.Validate(prices()), "an input and a table without the keys of HLS stay valid")
	require.Nil(t, CompareDelivery(in, serviceCosts(), prices()))
}

func TestHLSAndEncodersAreValidated(t *testing.T) {
	in, table := show(), withCDN()
	in.HLS = HLS{CDN: "fats", Renditions: []Rendition{{720, 3000}, {360, 1e6}}, Segment: math.NaN()}
	wrong := broadcast()
	wrong.WebRTC, wrong.Encoder = new(-1.0), &Encoder{Bitrate: 6000, Cores: math.NaN()}
	in.Audiences = append(in.Audiences, wrong)
	err := in.Validate(table)
	for _, want := range []string{
		`did you mean "fast"?`, "renditions: number 1 needs", "number 2 is not higher", "hls.audio_bits", "hls.segment_seconds", "hls.origin_fetches",
		"number 2: webrtc_viewers", "such as 6000000", "only with passthrough", "encoder.cores",
	} {
		require.ErrorContains(t, err, want)
	}
	table.CDNs = map[string]CDN{"empty": {}, "wrong": {Zones: []CDNZone{{}, {Egress: Tiers{{UpTo: 5, Price: 1}}}}}}
	err = table.Validate()
	for _, want := range []string{"cdns.empty needs the date", "cdns.empty.zones: none", "cdns.wrong.zones: number 1 needs egress", "only the last tier has none"} {
		require.ErrorContains(t, err, want)
	}
}

func TestEveryBuiltInCityIsInOneCDNZone(t *testing.T) {
	table, cities := DefaultPrices(), map[string]bool{}
	for _, cloud := range table.Clouds {
		for _, place := range cloud.Places {
			cities[place.Site.City] = true
		}
	}
	var zoned []string
	for _, z := range table.CDNs["cloudfront"].Zones {
		zoned = append(zoned, z.Cities...)
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(cities)), zoned)
}
