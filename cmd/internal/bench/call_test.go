package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/call"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
)

func TestCallFlags(t *testing.T) {
	typed := func(args ...string) (*callFlags, error) {
		f := callFlags{Config: call.DefaultConfig(), contestFlags: contestFlags{rounds: 1}}
		fl := pflag.NewFlagSet("call", pflag.ContinueOnError)
		f.define(fl)
		for _, arg := range args {
			name, value, _ := strings.Cut(arg, "=")
			if err := fl.Set(name, value); err != nil {
				return nil, err
			}
		}
		return &f, f.complete(fl.Changed)
	}
	f, err := typed("loss=5%", "rate=0.5M")
	require.NoError(t, err)
	require.InDelta(t, 0.05, f.Loss, 0)
	require.Equal(t, int64(500_000), f.Rate)
	require.Equal(t, 150*time.Millisecond, f.RTT)
	f, err = typed("where=access")
	require.NoError(t, err)
	require.Equal(t, 40*time.Millisecond, f.RTT)
	require.Equal(t, 720, f.Lines)
	f, err = typed("where=access", "rtt=1s")
	require.NoError(t, err)
	require.Equal(t, time.Second, f.RTT)
	for _, bad := range []string{"where=sea", "loss=lots", "loss=90%", "rate=fast", "only=me", "only=peer"} {
		_, err := typed(bad)
		name, _, _ := strings.Cut(bad, "=")
		require.ErrorContains(t, err, name)
	}
}

func TestCallNamesMistakesWithATrace(t *testing.T) {
	for args, want := range map[string]string{
		"--trace a.down a.up":               "leave out a.up",
		"--trace=":                          "is empty",
		"--trace umst:1":                    "no kind of generated network",
		"--trace .":                         "name one trace in it",
		"--trace lte --rate 1M":             "leave out --rate",
		"--show a.json --figures plots":     "need a new measurement",
		"--trace handover:1 --duration 10s": "outside the measurement",
	} {
		var said strings.Builder
		cmd := newCallCommand()
		cmd.SilenceUsage = true
		cmd.SetErr(&said)
		cmd.SetArgs(append(strings.Fields(args), "--web", t.TempDir()))
		require.Error(t, cmd.Execute())
		require.Contains(t, said.String(), want)
	}
}

// On a long path Meridian has a node on each side and the peer a single server. All written configurations are valid.
func TestCallContestants(t *testing.T) {
	f := callFlags{contestFlags: contestFlags{peer: "peer"}}
	all, err := f.contestants(t.TempDir())
	require.NoError(t, err)
	require.Len(t, all, 2)
	require.NotNil(t, all[0].Away)
	require.Nil(t, all[1].Away)
	cfg, err := config.Load(all[0].Away.Command[3])
	require.NoError(t, err)
	require.Equal(t, call.AwayAddr, cfg.HTTP.Listen.Addr().String())
	text, err := os.ReadFile(all[1].Home.Command[2])
	require.NoError(t, err)
	require.Contains(t, string(text), call.HomeAddr)

	f = callFlags{Config: call.Config{Access: true}}
	all, err = f.contestants(t.TempDir())
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Nil(t, all[0].Away)
}

func TestNeedBrowsers(t *testing.T) {
	t.Setenv("CHROMIUM", "/no/such/browser")
	programs := t.TempDir()
	t.Setenv("PATH", programs)
	require.ErrorContains(t, needBrowsers("."), "nodejs")
	require.NoError(t, os.WriteFile(filepath.Join(programs, "node"), nil, 0o700))
	require.ErrorContains(t, needBrowsers("."), "/no/such/browser")
	t.Setenv("CHROMIUM", os.Args[0])
	dir := t.TempDir()
	require.ErrorContains(t, needBrowsers(dir), "--web")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "e2e"), 0o700))
	require.ErrorContains(t, needBrowsers(dir), "npm ci")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "node_modules", "livekit-client"), 0o700))
	require.NoError(t, needBrowsers(dir))
}
