package main

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/meridian/internal/audience"
	"github.com/meridian-sfu/meridian/node"
)

func TestBenchAudienceUsage(t *testing.T) {
	for want, args := range map[string][]string{
		"--listeners must be 1 to":         {"--listeners", "0"},
		"--rate must be 1 to":              {"--rate", "NaN"},
		"--max-viewers from that":          {"--media", "--viewers", "10", "--max-viewers", "5"},
		"--video-rate:":                    {"--video-rate", "fast"},
		"--max-loss:":                      {"--max-loss", "5"},
		"--regions:":                       {"--regions", ","},
		"--peer must name a program":       {"--peer", t.TempDir()},
		"'meridian bench audience --help'": {"--patience", "0s"},
	} {
		root := newRootCommand()
		root.SetArgs(append([]string{"bench", "audience"}, args...))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, root.Execute(), want)
	}
}

// Both modes against a node of this process.
func TestBenchAudience(t *testing.T) {
	s := newSpecimen(t, specimenCA(t), "us-east", func(*node.Config) {})
	s.run(t)
	require.Eventually(t, func() bool { return len(s.NotReady()) == 0 }, onlyAHang, 10*time.Millisecond)
	servers := []startServer{func() (audience.Server, func(), error) {
		return audience.Server{Name: "meridian", URLs: []string{"ws://" + s.cfg.HTTP.Listen.String()}, Key: devKey, Secret: devSecret}, func() {}, nil
	}}
	f := audienceFlags{
		joining: audience.Joining{Listeners: 3, Rate: 100, Patience: onlyAHang},
		viewing: audience.Viewing{First: 2, Last: 2, VideoRate: 200_000, Hidden: true, Patience: onlyAHang, MaxLoss: 1, MaxDelay: onlyAHang},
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
