package plan

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
)

func TestAnAudienceIsPricedBothWays(t *testing.T) {
	show := read(t, "../../../bench/scenarios/live-show.yaml")
	out, file := written(t, show)
	require.Contains(t, out, "| HLS viewers at peak | – | 100000 | 98000 |")
	require.Regexp(t, `CDN prices: cloudfront 20\d\d-\d\d \(https://.*Assumed, and not measured`, out)
	require.Contains(t, out, "the CPU of transcoding")
	for _, want := range []string{`variable "encoder_networks"`, "encoders = { from = var.encoder_networks }", `variable "cdn_url"`, "hls = { url = var.cdn_url }"} {
		require.Contains(t, file, want)
	}

	compared := func(scenario string, args ...string) *plan.Delivery {
		out, err := run(t, scenario, append(args, "--json")...)
		require.NoError(t, err)
		var r Result
		require.NoError(t, json.Unmarshal([]byte(out), &r))
		return r.Delivery
	}
	builtIn := compared(show)
	clouds, _, _ := strings.Cut(string(plan.PricesFile), "\ncdns:")
	require.Equal(t, builtIn, compared(show, "--prices", fileWith(t, clouds)), "a table without CDNs gets the built-in one")
	own := compared(show, "--prices", fileWith(t, clouds+"\ncdns: {ours: {source: contract, date: '2027-01', zones: [{egress: [{per_gb: 0.005}]}]}}"))
	require.InEpsilon(t, 0.005*builtIn.Planned.CDN.GB, own.Planned.Total-own.Planned.Mesh, 1e-9)
	require.Equal(t, builtIn.WebRTC, own.WebRTC)

	chosen := compared("audiences: [{from: Berlin, cameras: 1, viewers: {Germany: 5000, India: 5000}, webrtc_viewers: 500, minutes: 60, per_month: 1}]", "--choose-regions", "2")
	require.InDelta(t, 9500, chosen.Planned.HLSViewers, 1e-6)
}
