package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// startAgent runs test/agent with LiveKit's Agents framework, connected to the node.
func startAgent(t *testing.T, n *testNode, modules, name string) {
	t.Helper()
	dir := t.TempDir()
	source, err := os.ReadFile("agent/agent.mjs")
	require.NoError(t, err)
	file := filepath.Join(dir, "agent.mjs")
	require.NoError(t, os.WriteFile(file, source, 0o600))
	require.NoError(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	cmd := exec.Command("node", file, "start")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), "LIVEKIT_URL="+n.url, "LIVEKIT_API_KEY="+testKey, "LIVEKIT_API_SECRET="+testSecret,
		"LIVEKIT_AGENT_NAME="+name, "HEALTH_PORT="+strconv.Itoa(int(freePort(t))))
	cmd.SysProcAttr = osprocess.OwnGroup() // a job has a process of its own
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		if text, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("the agent's log:\n%s", text)
		}
	})
}

// An agent of LiveKit's framework is sent for by name, joins a room of another node, and is heard there.
func TestAgentFrameworkJoinsAndSpeaks(t *testing.T) {
	testneed.Programs(t, "node")
	modules, err := filepath.Abs("../.tools/agent/node_modules")
	require.NoError(t, err)
	if _, err := os.Stat(filepath.Join(modules, ".package-lock.json")); err != nil {
		t.Skip("needs the packages of test/agent: scripts/need-agent")
	}
	t.Parallel()
	nodes := startMesh(t, "us-east", "eu-west")
	startAgent(t, nodes[1], modules, "humming")
	ada := join(t, nodes[0], "agents", "ada", personOptions{silent: true})
	client := lksdk.NewAgentDispatchServiceClient(nodes[0].http(), testKey, testSecret)
	d, err := client.CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{Room: "agents", AgentName: "humming"})
	require.NoError(t, err)

	var job *livekit.Job
	require.Eventually(t, func() bool {
		all, err := client.ListDispatch(t.Context(), &livekit.ListAgentDispatchRequest{Room: "agents", DispatchId: d.Id})
		if err != nil || len(all.AgentDispatches) == 0 || len(all.AgentDispatches[0].State.Jobs) == 0 {
			return false
		}
		job = all.AgentDispatches[0].State.Jobs[0]
		return true
	}, patience(t), 50*time.Millisecond, "no worker has the job")
	require.Eventually(t, func() bool { return ada.counter(job.State.ParticipantIdentity, "audio").Load() > 50 }, patience(t), 50*time.Millisecond, "the agent is not heard")
	agent := ada.GetParticipantByIdentity(job.State.ParticipantIdentity)
	require.Equal(t, lksdk.ParticipantKind(livekit.ParticipantInfo_AGENT), agent.Kind())

	_, err = client.DeleteDispatch(t.Context(), &livekit.DeleteAgentDispatchRequest{Room: "agents", DispatchId: d.Id})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(ada.GetRemoteParticipants()) == 0 }, patience(t), 50*time.Millisecond, "the agent stays")
}
