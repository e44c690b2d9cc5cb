//go:build linux

package boot

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
)

// This file has the steps after the first day.

const (
	withEnvironment = "set -a; . /etc/meridian/environment; "
	configFile      = " --config /etc/meridian/meridian.yaml"
	mainPID         = "$(systemctl show --value -p MainPID meridian)"
)

func (w *way) beginTraffic() {
	var links []string
	for _, name := range []string{"alice", "bob"} {
		links = append(links, https(w.entry)+"/#token="+w.meridian("token", "--room", "throughout", "--identity", name))
	}
	w.browsers = meetInBrowsers(w.T, w.cloud, links, w.planned[w.nodes[0].Name].Region, w.planned[w.nodes[1].Name].Region)

	// A write may wait for an election. It fails on all nodes only without a quorum.
	token := w.meridian("token", "--admin", "--room", "throughout")
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: trusting(w.T, w.cloud), DisableKeepAlives: true}}
	write := func() bool {
		for _, n := range w.planned {
			body := fmt.Sprintf(`{"room":"throughout","metadata":%q}`, rand.Text())
			req, _ := http.NewRequest(http.MethodPost, https(n.URL)+"/twirp/livekit.RoomService/UpdateRoomMetadata", strings.NewReader(body))
			req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
			if res, err := client.Do(req); err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK {
				return true
			}
		}
		return false
	}
	ctx, cancel := context.WithCancel(w.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		writes := 0
		for ; ctx.Err() == nil && assert.True(w, write() || ctx.Err() != nil, "no node took a write"); writes++ {
			time.Sleep(time.Second)
		}
		w.Logf("%d writes", writes)
	})
	w.stopWrites = func() { cancel(); wg.Wait() }
	w.Cleanup(w.stopWrites)
}

func (w *way) endTraffic() {
	w.stopWrites()
	w.browsers.hangUp()
	w.browsers = nil
}

func (w *way) awaitOn(m *machines.Machine, command string) {
	w.Helper()
	awaitOutput(w.T, m, command, "…")
}

// awaitRelease waits until a machine runs the program of this source.
func (w *way) awaitRelease(m *machines.Machine) {
	sum, err := w.try("sha256sum", os.Getenv(programVariable))
	require.NoError(w, err)
	w.awaitOn(m, "sha256sum /proc/"+mainPID+"/exe | grep "+sum[:64])
}

// requireTurns requires that the nodes have last started in their order, each after the one before had proved stable.
func (w *way) requireTurns() {
	var before time.Duration
	for _, m := range w.nodes {
		started, err := time.ParseDuration(m.Run("systemctl show --value -p ExecMainStartTimestampMonotonic meridian") + "us")
		require.NoError(w, err)
		require.Greater(w, started, before+20*time.Second, m.Name)
		before = started
	}
}

func (w *way) upgrade() {
	w.release = w.localRelease(os.Getenv(programVariable))
	w.config.Vars(map[string]any{"binary": w.release})
	w.converge()
	for _, m := range w.nodes {
		w.awaitRelease(m)
		w.awaitOn(m, "grep 'done$' /var/lib/meridian-update/state")
	}
	w.requireTurns()
	w.awaitMesh()
	for _, m := range w.nodes {
		m.Run(withEnvironment + "runuser -u meridian -- meridian doctor" + configFile)
	}
}

func (w *way) changeSecret() {
	dir := w.TempDir()
	_, err := w.try("ssh-keygen", "-t", "ed25519", "-N", "", "-f", dir+"/key")
	require.NoError(w, err)
	key, _ := os.ReadFile(dir + "/key.pub")
	w.platform.hookToken = rand.Text()
	w.edge.Run(`printf '#!/bin/sh\necho 0' | install /dev/stdin /usr/local/bin/shuf`) // It draws the shortest delay.
	w.config.Vars(map[string]any{"platform": w.platform.variable(), "ssh_authorized_keys": []string{string(key)}})
	w.converge()
	hasSecret := "grep -q " + w.platform.hookToken + " /proc/" + mainPID + "/environ && grep 'done$' /var/lib/meridian-update/state"
	for _, m := range w.nodes {
		m.Run(hasSecret) // The apply has waited.
	}
	w.requireTurns()
	w.awaitOn(w.edge, hasSecret)

	// The login is that by which the module for Hetzner sends a manifest.
	require.NoError(w, os.WriteFile(dir+"/ssh", fmt.Appendf(nil, "#!/bin/sh\nexec /usr/bin/ssh -F none -i %s/key -o UserKnownHostsFile=%[1]s/hosts \"$@\"", dir), 0o700))
	send := exec.CommandContext(w.Context(), "sh", "../../modules/hetzner/files/send", w.nodes[0].PublicIP, "1")
	send.Env = []string{"PATH=" + dir + ":/usr/bin", "MANIFEST=text"}
	out, err := send.CombinedOutput()
	require.NoError(w, err, "%s", out)
	require.Equal(w, "text", w.nodes[0].Run("cat /var/lib/meridian-update/manifest"))
}

func (w *way) rollBack() {
	processes := func() (ids []string) {
		for _, m := range w.nodes {
			ids = append(ids, m.Run("echo "+mainPID))
		}
		return ids
	}
	fails := func(cause string, vars map[string]any) {
		w.config.Vars(vars)
		_, err := w.config.Try("apply", "-auto-approve", "-refresh=false")
		require.Error(w, err)
		require.Contains(w, strings.Join(strings.Fields(err.Error()), " "), "the rollout has stopped at "+w.nodes[0].Name+": "+cause)
	}
	before, templates := processes(), w.account.Inventory().LaunchTemplates
	fails("check-config refuses it", map[string]any{"log_level": "loud"})
	require.Equal(w, before, processes())

	broken := filepath.Join(w.TempDir(), "meridian")
	require.NoError(w, os.WriteFile(broken, []byte("#!/bin/sh\ntest $1 = check-config\n"), 0o700))
	fails("the node did not become healthy", map[string]any{"log_level": "info", "binary": w.localRelease(broken)})
	w.awaitRelease(w.nodes[0])
	w.awaitMesh()
	require.Equal(w, templates, w.account.Inventory().LaunchTemplates, "new edges keep the former release")

	before[0] = processes()[0]
	w.config.Vars(map[string]any{"binary": w.release})
	w.converge()
	require.Equal(w, before, processes(), "no other node has restarted, and undoing the change restarts none")
}

func (w *way) loseDisk() {
	const key = "cat /var/lib/meridian/node.crt"
	before := w.nodes[1].Run(key)
	w.replaceResources(1, "aws_instance", "aws_ebs_volume")
	require.NotEqual(w, before, w.nodes[1].Run(key))
}

func (w *way) restore() {
	m := w.nodes[2]
	w.awaitOn(m, withEnvironment+"meridian backups --out /root/mesh.tar"+configFile)
	db, err := sql.Open("pgx", w.platform.database.String())
	require.NoError(w, err)
	defer db.Close()
	w.await(func() error { // It may deadlock with a node.
		_, err := db.Exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
		return err
	})
	m.Run(withEnvironment + "meridian restore /root/mesh.tar --only database" + configFile)
	var users int
	require.NoError(w, db.QueryRow("SELECT count(*) FROM users WHERE id LIKE 'user-of-%'").Scan(&users))
	require.Equal(w, len(w.nodes), users)
	w.useDatabase("later-user-of-")
}
