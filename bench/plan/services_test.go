package plan

import (
	"bytes"
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func serviceCosts() Calibration {
	c := costs()
	c.Services = ServiceCosts{
		Relay: 20, Record: 5, ComposeSound: 0.02, ComposeOfTwo: 0.3, ComposeOfSix: 0.5, ComposeMemory: 4e8,
		Device: 2, DeviceMemory: 30e3, Ring: 3000, Push: 500, RingBytes: 1000, ViewerJoin: 2000, JoinHeard: 100,
	}
	return c
}

// quiet has a few calls of two with cameras, at a steady rate in the region "one".
func quiet() Input {
	in := three()
	in.Calls, in.Sizes, in.Minutes, in.VideoShare = map[string]float64{"one": 60}, map[int]float64{2: 1}, 10, 1
	in.Peak, in.Trough, in.Redundancy = 1, 1, "none"
	return in
}

func made(t *testing.T, in Input) Plan {
	t.Helper()
	require.NoError(t, in.Validate(prices()))
	return Make(in, serviceCosts(), prices())
}

func TestCallsAloneGetNoServices(t *testing.T) {
	with, without := made(t, three()), Make(three(), costs(), prices())
	require.Equal(t, without, with)
	text, err := json.Marshal(with)
	require.NoError(t, err)
	require.NotRegexp(t, "uses|database|first_limit|storage|disk|mostly", string(text))
}

func TestTURN(t *testing.T) {
	in := quiet()
	direct := made(t, in).Regions[0]
	in.Relayed = 0.25
	relayed := made(t, in).Regions[0]
	out := direct.Load.AudioOut + direct.Load.VideoOut
	require.InEpsilon(t, 0.25*20e-6*(out+direct.Load.AudioIn+direct.Load.VideoIn), relayed.Need.Cores-direct.Need.Cores, 1e-9)
	require.InEpsilon(t, 0.25*out*RelayOverhead, relayed.Load.BytesOut-direct.Load.BytesOut, 1e-9)
	require.Greater(t, relayed.Egress, direct.Egress)
}

func TestRings(t *testing.T) {
	in := quiet()
	in.Calls["two"], in.Peak, in.Trough = 180, 2, 0.1
	in.Rings.Devices, in.Rings.PerHour, in.Rings.Pushes = 2e6, 36_000, 2
	p := made(t, in)
	one, two := p.Regions[0], p.Regions[2]
	require.InDelta(t, 5e5, one.Load.Devices, 1e-3, "devices do not follow the time of day")
	require.InDelta(t, 15, two.Load.Rings, 1e-9)
	require.InDelta(t, 30, two.Load.Pushes, 1e-9)
	require.Equal(t, two.Peak, two.Trough)
	require.InDelta(t, 20.0/500, p.Database.Usage, 1e-9)
	require.InDelta(t, 36_000*1e-6*730, p.Database.GBPerMonth, 1e-9)
	require.InDelta(t, 36_000*1e-6*24*90, p.Database.GB, 1e-9)
}

func TestRecording(t *testing.T) {
	in, table := quiet(), prices()
	in.Recording.Share, in.Recording.Composed = 0.5, 0.4
	p := made(t, in)
	r := p.Regions[0]
	const recorded = 5 // calls at once
	require.InDelta(t, recorded*0.4*0.3, r.Load.ComposeCores, 1e-9)
	perCall := 2*1700e3/8 + 1.2*32e3/8 + 0.4*3128e3/8
	require.InEpsilon(t, recorded*perCall*86400*30/1e9, r.StoredGB, 1e-4)
	require.Zero(t, p.Storage)
	require.Contains(t, p.Caveats[0], "storage_per_gb_month")

	a := table.Clouds["a"]
	a.Storage = new(0.02)
	table.Clouds["a"] = a
	priced := Make(in, serviceCosts(), table)
	require.InDelta(t, 0.02*r.StoredGB, priced.Total-p.Total, 1e-6)
	require.Empty(t, priced.Caveats)
}

// Of eight cameras, two are watched in their largest encoding. The recorder needs the other six too, and half of them are abroad.
func TestRecordingPullsUnwatchedCameras(t *testing.T) {
	in := quiet()
	in.Calls, in.Sizes = map[string]float64{"one/two": 6}, map[int]float64{8: 1}
	before := made(t, in)
	in.Recording.Share = 1
	after, camera := made(t, in), in.Media.camera(2)
	require.InEpsilon(t, 3*camera.bytes, after.Regions[0].Load.BytesIn-before.Regions[0].Load.BytesIn, 1e-9)
	require.InEpsilon(t, 8*3*camera.bytes*1.05, after.across("one", "two")-before.across("one", "two"), 1e-9)
}

func TestComposeFollowsCameras(t *testing.T) {
	for cameras, want := range map[float64]float64{0: 0.02, 0.5: 0.135, 1: 0.25, 2: 0.3, 6: 0.5, 25: 1.45, 100: 1.45} {
		require.InDelta(t, want, serviceCosts().Services.compose(cameras), 1e-9, "%g cameras", cameras)
	}
}

func broadcast() Audience {
	return Audience{From: "one", Microphones: 1, Cameras: 1, Viewers: map[string]float64{"one": 100, "two": 3000}, Minutes: 60, PerMonth: 2}
}

func TestAudience(t *testing.T) {
	in := quiet()
	in.Calls, in.Audiences = nil, []Audience{broadcast()}
	p := made(t, in)
	stage := in.Media.camera(2).bytes + in.Media.voice(1).bytes
	two := p.Regions[2]
	require.InEpsilon(t, 3000*stage, two.Load.BytesOut, 1e-9)
	require.InEpsilon(t, 8*stage*1.05, p.between("one", "two"), 1e-9, "a source crosses once")
	require.InEpsilon(t, float64(two.Peak-1)*stage*1.05, two.Load.TrunkBytesOut, 1e-9, "the tree has one copy for each further node")
	require.InDelta(t, 10, two.Load.Joins, 1e-9)
	require.InDelta(t, float64(two.Peak)*3100/300-10, two.Load.JoinsHeard, 1e-9)
	require.Equal(t, []int{10, 1, 1}, []int{two.Peak, two.Calm, two.Trough})
	require.InDelta(t, 0.1*(2*730+8*2*2), two.Nodes, 1e-9, "a node and an edge always run; eight more run for two events, and an hour before each")
	require.InEpsilon(t, 0.1*(3000*stage*2*3600/1e9-100), two.Egress, 1e-9)
}

func TestLargestAudienceEnds(t *testing.T) {
	in, a := quiet(), broadcast()
	a.Viewers, a.JoinMinutes, a.AtOnce, a.Cameras = map[string]float64{"two": maxViewers}, 1.0/60, 10_000, 999
	in.Audiences = []Audience{a}
	require.Positive(t, made(t, in).Regions[2].Peak)
}

func TestEachCanBeTheFirstLimit(t *testing.T) {
	for want, change := range map[FirstLimit]func(in *Input){
		{Region: "one", Resource: "network", Cause: "calls"}:     func(in *Input) { in.Relayed = 0.01; in.Calls["one"] = 6000 },
		{Region: "one", Resource: "cpu", Cause: "turn"}:          func(in *Input) { in.Relayed, in.VideoShare, in.Calls["one"] = 1, 0, 60_000 },
		{Region: "one", Resource: "cpu", Cause: "composing"}:     func(in *Input) { in.Recording.Share = 1 },
		{Region: "one", Resource: "disk", Cause: "recording"}:    func(in *Input) { in.Recording = Recording{Share: 1, KeepDays: 1, Disk: 10} },
		{Region: "one", Resource: "memory", Cause: "rings"}:      func(in *Input) { in.Rings.Devices = 1e6 },
		{Resource: "database", Cause: "rings"}:                   func(in *Input) { in.Rings.PerHour = 2e6 },
		{Region: "two", Resource: "network", Cause: "audiences"}: func(in *Input) { in.Audiences = []Audience{broadcast()} },
	} {
		in := quiet()
		change(&in)
		p := made(t, in)
		got := p.FirstLimit
		got.Usage = 0
		require.Equal(t, want, got)
		var table bytes.Buffer
		require.NoError(t, p.WriteTable(&table))
		require.Regexp(t, "First limit: (the )?"+want.Resource, table.String())
		require.Contains(t, table.String(), "| "+want.Cause+" |")
	}
}

// On large machines, the nodes' limit of joins into one room ends before their processors do.
func TestJoinsCanBeTheFirstLimit(t *testing.T) {
	in, a, table := quiet(), broadcast(), prices()
	table.Clouds["a"].Places["two"].Machines["m"] = Machine{Cores: 32, Memory: 64, Network: 10}
	a.Cameras, a.JoinMinutes = 0, 0.1
	in.Audiences = []Audience{a}
	p := Make(in, serviceCosts(), table)
	require.Equal(t, FirstLimit{"two", "joins", 0.5, "audiences"}, p.FirstLimit)
	require.Equal(t, 5, p.Regions[2].Peak)
}

func TestCalibrationWithoutServices(t *testing.T) {
	built := DefaultCalibration()
	for _, v := range []float64{built.Services.Relay, built.Services.Record, built.Services.ComposeOfSix, built.Services.Ring, built.Services.DeviceMemory, built.Services.ViewerJoin} {
		require.Positive(t, v)
	}
	slow := built
	slow.Services = ServiceCosts{}
	for _, v := range []*float64{&slow.Client, &slow.AudioIn, &slow.VideoIn, &slow.AudioOut, &slow.VideoOut, &slow.Picture} {
		*v *= 2
	}
	got, _ := slow.WithServices()
	require.InEpsilon(t, 2*built.Services.Ring, got.Services.Ring, 1e-9)
	require.InEpsilon(t, built.Services.DeviceMemory, got.Services.DeviceMemory, 1e-9)
	in := quiet()
	in.Relayed = 0.1
	require.Contains(t, Make(in, slow, prices()).Caveats[0], "built-in ones 2.00 times")
	_, err := ParseCalibration([]byte(`{"video_out_us_per_packet": 1, "services": {"ring_us": -1}}`))
	require.ErrorContains(t, err, "services must not be negative")
}

func TestServicesAreValidated(t *testing.T) {
	in := quiet()
	in.Relayed, in.Rings, in.Recording = math.NaN(), Rings{Devices: -1, PerHour: 1, Pushes: -1}, Recording{Share: 2, Composed: -1}
	crowded := broadcast()
	crowded.PerMonth = 800
	in.Audiences = []Audience{{From: "mars", Viewers: map[string]float64{"venus": -1}, AtOnce: -1, JoinMinutes: -1}, crowded}
	err := in.Validate(prices())
	for _, want := range []string{
		"relayed_share", "rings.devices", "rings.pushes_per_ring", "rings.keep_days", "rings.database_rings", "recording.share", "recording.composed_share",
		"recording.keep_days", "recording.disk_mb", `number 1: from: "mars"`, `viewers: "venus"`, "viewers must add up", "microphones and cameras",
		"1: minutes", "per_month", "1: at_once", "join_minutes", "number 2: 800 events",
	} {
		require.ErrorContains(t, err, want)
	}
}
