package calibrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
)

// If a mesh costs exactly what the model says, the fit finds these costs and predicts the held-back mixes.
func TestRun(t *testing.T) {
	truth := plan.Calibration{Base: 0.01, Client: 50, Join: 4000, AudioIn: 9, VideoIn: 7, AudioOut: 3, VideoOut: 2, Trunk: 5, Link: 0.01, BaseMemory: 5e7, ClientMemory: 3e5}
	rounds := map[string]int{}
	mesh := func(_ context.Context, m Mix) (load.Result, Trunk, error) {
		if rounds[m.Name]++; rounds[m.Name] == 1 { // the first round is disturbed
			return load.Result{Duration: 1, CPUCores: new(float64), Loss: 0.5}, Trunk{}, nil
		}
		l := Expect(m, 0)
		need := truth.Among(float64(m.Regions-1)).Need(l, float64(m.Regions))
		rss := int64(need.Memory)
		out := l.AudioOut + l.VideoOut
		return load.Result{
			Duration: 1, ForwardedPackets: uint64(out), Bitrate: uint64(8 * (l.BytesOut - out*ipHeader)), CPUCores: &need.Cores, RSS: &rss,
		}, Trunk{l.TrunkOut, l.TrunkBytesOut - l.TrunkOut*(plan.PacketOverhead-rtpHeader)}, nil
	}
	lines := 0
	o, err := Run(t.Context(), Learned(), Held(), 2, mesh, func(string) { lines++ })
	require.NoError(t, err)
	require.Equal(t, 2*(len(Learned())+len(Held())), lines)
	require.Len(t, o.Checks, len(Held()))
	for _, c := range o.Checks {
		require.InDelta(t, 0, c.Cores.Off(), 0.02, c.Name)
		require.InDelta(t, 0, c.BytesOut.Off(), 0.01, c.Name)
		require.InDelta(t, 0, c.TrunkRTP.Off(), 0.01, c.Name)
	}
	var b bytes.Buffer
	require.NoError(t, plan.WriteChecks(&b, o.Checks))
	require.Contains(t, b.String(), "meetings across regions")
}

func TestTypicalOf(t *testing.T) {
	got := typicalOf([]measured{
		{cores: 0.4, memory: 3, packets: 100, bytes: 1000, trunk: Trunk{10, 100}},
		{cores: 0.3, memory: 1, packets: 140, bytes: 1400, trunk: Trunk{14, 160}},
		{cores: 0.5, memory: 2, packets: 102, bytes: 1010, trunk: Trunk{11, 101}},
	}, 0.3)
	require.Equal(t, measured{cores: 0.3, memory: 2, packets: 102, bytes: 1010, trunk: Trunk{11, 101}}, got)
}

func TestRunFails(t *testing.T) {
	cores, rss := 1.0, int64(1)
	for want, r := range map[string]load.Result{"Linux": {}, "too busy": {CPUCores: &cores, RSS: &rss, Loss: 0.5}} {
		_, err := Run(t.Context(), Learned()[:1], nil, 1, func(context.Context, Mix) (load.Result, Trunk, error) { return r, Trunk{}, nil }, func(string) {})
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, Learned()[0].Name)
	}
	broken := errors.New("broken")
	_, err := Run(t.Context(), Learned(), nil, 1, func(context.Context, Mix) (load.Result, Trunk, error) { return load.Result{}, Trunk{}, broken }, func(string) {})
	require.ErrorIs(t, err, broken)
}

// The generator accepts every mix.
func TestMixes(t *testing.T) {
	for _, m := range append(Learned(), Held()...) {
		sc := m.Scenario
		sc.URLs, sc.Key, sc.Secret = []string{"ws://a"}, "k", "s"
		require.NoError(t, sc.Validate(), m.Name)
	}
}

func TestWatch(t *testing.T) {
	n := 0
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n++
		_, _ = fmt.Fprintf(w, "meridian_cascade_bytes_total{direction=\"out\",kind=\"video\",peer=\"a\"} %d\nmeridian_cascade_bytes_total{direction=\"in\",peer=\"a\"} 7\n"+
			"meridian_cascade_packets_total{direction=\"out\",peer=\"a\"} %d\nother 3\n", 1000*n, n)
	}))
	defer node.Close()
	sum, err := sent(t.Context(), []string{node.URL, node.URL})
	require.NoError(t, err)
	require.Equal(t, Trunk{Packets: 3, Bytes: 3000}, sum)
	require.Equal(t, Trunk{}, Watch(t.Context(), []string{node.URL})(), "no traffic yet")
	require.Equal(t, Trunk{5, 100}, middle([]Trunk{{0, 0}, {1, 10}, {5, 100}, {6, 110}, {4, 90}, {2, 30}}))
}
