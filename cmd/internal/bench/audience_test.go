package bench

import (
	"bytes"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/bench/audience"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// Both modes against a node of this process.
func TestBenchAudience(t *testing.T) {
	url := testnode.Start(t)
	servers := []startServer{func() (audience.Server, func(), error) {
		return audience.Server{Name: "meridian", URLs: []string{url}, Key: testnode.Key, Secret: testnode.Secret}, func() {}, nil
	}}
	f := audienceFlags{
		joining: audience.Joining{Listeners: 3, Rate: 100, Patience: testneed.Patience},
		viewing: audience.Viewing{First: 2, Last: 2, VideoRate: 200_000, Hidden: true, Patience: testneed.Patience, MaxLoss: 1, MaxDelay: testneed.Patience},
	}
	var out bytes.Buffer
	cmd := new(cobra.Command)
	cmd.SetContext(t.Context())
	cmd.SetOut(&out)
	require.NoError(t, f.join(cmd, servers, func(string) {}))
	require.Contains(t, out.String(), "meridian, 1 node: 3 listeners that only signal (with ordinary tokens)")
	require.Contains(t, out.String(), "| 3 | 0 |")

	res, err := audience.MostViewers(t.Context(), servers[0], f.viewing, func(string) {})
	require.NoError(t, err)
	require.Equal(t, 2, res.Trials[0].Viewers)
	require.Regexp(t, `^$|of the speaker's packets arrived`, res.Trials[0].Problem, "both got media; how much depends on the machine")
	require.Contains(t, f.viewing.Table([]audience.Viewed{res}), "Hidden viewers of one speaker")
}
