package main

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
)

// diagnose runs the doctor on a node's host. It returns its findings by check, and its exit code.
func diagnose(t *testing.T, n *testhosts.Node, env ...string) (map[string]api.Finding, int) {
	t.Helper()
	cmd := n.Host.Meridian(t.Context(), "doctor", n.Config(), "--json")
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.Output()
	code := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else {
		require.NoError(t, err)
	}
	var seen api.Examination
	require.NoError(t, json.Unmarshal(out, &seen), "%s", out)
	found := map[string]api.Finding{}
	for _, f := range seen.Findings {
		if found[f.Check].State != api.FindingProblem {
			found[f.Check] = f
		}
	}
	return found, code
}

// The doctor finds no problems with a healthy node, running or stopped, and the mesh does not notice the doctor.
func TestDoctorHealthy(t *testing.T) {
	t.Parallel()
	net := testhosts.New(t)
	first := net.Host("eu", "eth0@world 203.0.113.10/24").Start(nil)
	second := net.Host("us", "eth0@world 203.0.113.20/24").Start(nil)
	for _, running := range []bool{true, false} {
		if !running {
			require.NoError(t, second.Stop())
		}
		found, code := diagnose(t, second)
		require.Zero(t, code)
		checks := []string{"config", "disk", "addresses", "nodes", "clock", "mtu", "http", "udp", "tcp", "certificate"}
		if !running {
			checks = append(checks, "mesh")
		}
		for _, check := range checks {
			require.Equal(t, api.FindingOK, found[check].State, "%s, running: %v, findings: %v", check, running, found)
		}
	}
	_, status := first.Get("/v1/edges")
	require.NotContains(t, string(status), `"node":"us"`)
	second.Restart(nil)
}

// Every problem that prevents calls is reported by its own check.
func TestDoctorFindsWhatIsWrong(t *testing.T) {
	t.Parallel()
	net := testhosts.New(t)
	net.Host("eu", "eth0@world 203.0.113.10/24").Start(nil)
	host := net.Host("us", "eth0@world 203.0.113.20/24 mtu 1280")
	host.NFT("table inet f { chain in { type filter hook input priority 0; tcp dport 7881 drop; udp dport 7946 ct state new drop; }; }")
	node := host.Start(nil)
	found, code := diagnose(t, node)
	require.Equal(t, cli.ExitUsage, code)
	for check, state := range map[string]string{"http": api.FindingOK, "udp": api.FindingOK, "tcp": api.FindingProblem, "mtu": api.FindingWarning} {
		require.Equal(t, state, found[check].State, check)
	}
	require.Contains(t, found["tcp"].Text, "open the port in the firewall")

	require.NoError(t, node.Stop())
	found, code = diagnose(t, node, "MERIDIAN_MEDIA_ADDRESSES=203.0.113.99")
	require.Equal(t, cli.ExitUsage, code)
	for check, want := range map[string]string{"udp": "set media.addresses to the public address", "mesh": "open UDP port 7946"} {
		require.Equal(t, api.FindingProblem, found[check].State, check)
		require.Contains(t, found[check].Text, want)
	}
}
