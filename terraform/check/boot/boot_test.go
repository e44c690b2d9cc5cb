//go:build linux

package boot

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/fakeaws"
	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
	"github.com/meridian-sfu/meridian/terraform/check/internal/tf"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	zone          = "meridian.test" // a node refuses example.org as a placeholder
	userDataLimit = 16 << 10        // Amazon EC2 User Guide, "Run commands when you launch an EC2 instance with user data input"
)

func TestMain(m *testing.M) { machines.Main(m) }

// way is what the steps have made so far.
type way struct {
	*testing.T
	account  *fakeaws.Cloud
	cloud    *machines.Cloud
	config   *tf.Config
	platform *platform

	locations []string
	planned   map[string]struct { // the output nodes
		Region, URL, Mesh string
		Bootstrap         bool
	}
	entry, apiSecret, adminToken string
	caFiles                      map[string]string

	nodes  []*machines.Machine // the first has started the mesh
	edge   *machines.Machine
	edgeID string

	release    map[string]any // the variable binary, once the mesh runs this source
	browsers   *browsers
	stopWrites func()
}

func TestWholeWay(t *testing.T) {
	machines.Need(t)
	w := &way{T: t, account: fakeaws.Start(t, fakeaws.Options{})}
	w.account.Zone(zone)
	w.cloud = machines.NewCloud(t, w.account.URL)
	w.platform = newPlatform(t, w.cloud)

	steps := []struct {
		what string
		do   func()
	}{
		{"the planner chooses regions, and writes Terraform", w.plan},
		{"Terraform applies it", w.apply},
		{"the nodes boot with the last release, fetch their secrets, and form a mesh", w.boot},
		{"clients on different nodes have a call", w.callBetweenNodes},
		{"two browsers begin a call, and a client keeps writing to Raft", w.beginTraffic},
		{"one apply uploads this release, and rolls it out", w.upgrade},
		{"the nodes use the database, and sign webhooks", w.usePlatform},
		{"an edge boots from the launch template, joins with its token, and carries a call", w.addEdge},
		{"one apply changes a secret, and lets an operator log in", w.changeSecret},
		{"the edge is shut down, and drains; when its node stays down, it turns itself off", w.removeEdge},
		{"a wrong setting changes nothing, and a broken release is rolled back", w.rollBack},
		{"a node restarts", w.restart},
		{"Terraform replaces the first node's machine, which comes back as the same node", w.replace},
		{"a node loses its power and its disk", w.loseDisk},
		{"the database is lost, and restored from the scheduled backup", w.restore},
		{"the call and the writes end", w.endTraffic},
		{"the nodes accept a revocation by Terraform's CA", w.revoke},
		{"Terraform destroys all", w.destroy},
	}
	for i, step := range steps {
		began := time.Now()
		_, _ = fmt.Fprintf(t.Output(), "%d/%d %s\n", i+1, len(steps), step.what)
		if step.do(); w.browsers != nil {
			w.Log("the call goes on at", w.browsers.check())
		}
		_, _ = fmt.Fprintf(t.Output(), "    done in %.0f s\n", time.Since(began).Seconds())
	}
}

func (w *way) plan() {
	dir := filepath.Join(w.TempDir(), "mesh")
	var plan struct {
		Terraform struct{ Regions []struct{ Location string } }
	}
	w.decode(&plan, "plan", "--scenario", "testdata/scenario.yaml", "--choose-regions", "3", "--clouds", "aws", "--exclude", "opt-in",
		"--terraform", dir, "--modules", tf.Root(w))
	for _, r := range plan.Terraform.Regions {
		w.locations = append(w.locations, r.Location)
	}
	require.Len(w, w.locations, 3)
	w.Logf("regions: %s", strings.Join(w.locations, ", "))

	// The planner's file stays as it is. Terraform merges an override file into it.
	require.NoError(w, os.CopyFS(dir, os.DirFS("testdata/platform")))
	w.config = tf.New(w, tf.Terraform, dir, append(w.account.Env(), "no_proxy=."+zone)...)
}

// converge applies the configuration, and publishes its DNS records.
func (w *way) converge(args ...string) {
	w.Helper()
	w.config.Apply(args...)
	w.cloud.LoadRecords()
}

func (w *way) apply() {
	w.config.Vars(map[string]any{"zone": zone, "binary": w.lastRelease(), "platform": w.platform.variable()})
	w.converge()
	var outputs map[string]struct{ Value json.RawMessage }
	require.NoError(w, json.Unmarshal([]byte(w.config.Run("output", "-json")), &outputs))
	var keys map[string]string
	for name, value := range map[string]any{"api_keys": &keys, "admin_token": &w.adminToken, "url": &w.entry, "nodes": &w.planned, "ca": &w.caFiles} {
		require.NoError(w, json.Unmarshal(outputs[name].Value, value), name)
	}
	w.apiSecret = keys[apiKey]
}

// instances returns the running instances of the nodes or of the edges.
func (w *way) instances(edges bool) (all []machines.Instance) {
	for _, location := range w.locations {
		all = append(all, slices.DeleteFunc(w.cloud.Instances(location), func(i machines.Instance) bool { return i.Launched != edges })...)
	}
	for _, i := range all {
		// moto has no limit. An eighth stays free for the operator's settings.
		require.Less(w, len(i.UserData), userDataLimit*7/8, "user data of %s", i.Name)
	}
	return all
}

func (w *way) boot() {
	instances := w.instances(false)
	require.Len(w, instances, len(w.planned))
	for _, i := range instances {
		w.Logf("%s at %s, with %d bytes of user data", i.Name, i.PublicIP, len(i.UserData))
		w.nodes = append(w.nodes, w.cloud.Boot(i))
	}
	require.True(w, w.planned[w.nodes[0].Name].Bootstrap)
	for _, m := range w.nodes {
		w.awaitService(m)
		w.requireDataDisk(m)
	}
	w.awaitMesh()
}

func (w *way) awaitService(m *machines.Machine) {
	w.Helper()
	m.Await()
	assert.Equal(w, "running", m.Run("systemctl is-system-running --wait || systemctl --failed"), m.Name)
	require.Equal(w, "active", m.Run("systemctl is-active meridian"), m.Name)
	assert.Equal(w, "0", m.Run("systemctl show --value -p NRestarts meridian"), m.Name)
	if w.release == nil { // The last release warns of the variables that it does not know.
		return
	}
	assert.Regexp(w, `^/etc/meridian/meridian.yaml is valid[^\n]*$`, m.Run("grep -A3 -e ^warning: -e ^meridian: /var/log/cloud-init-output.log; grep 'is valid' /var/log/cloud-init-output.log || :"), m.Name)
}

// awaitLog waits for a line in the log of a node.
func (w *way) awaitLog(m *machines.Machine, pattern string) {
	w.Helper()
	line := regexp.MustCompile(pattern)
	w.await(func() error {
		if !line.MatchString(m.Journal("--unit=meridian")) {
			return fmt.Errorf("%s has not logged %s", m.Name, pattern)
		}
		return nil
	})
}

func (w *way) requireDataDisk(m *machines.Machine) {
	w.Helper()
	device := m.Run("findmnt --task $(systemctl show --value -p MainPID meridian) -no MAJ:MIN --target /var/lib/meridian")
	assert.Regexp(w, `^7:`, device, "%s keeps its data on a loop device", m.Name)
}

func (w *way) callBetweenNodes() {
	w.call(w.nodes[0].Name, w.nodes[1].Name, w.nodes[2].Name)
	w.callAt(w.entry)
}

func (w *way) addEdge() {
	// moto has launched the edges before the upgrade.
	var groups []string
	for _, n := range w.planned {
		groups = append(groups, fmt.Sprintf(`-replace=module.meridian.module.region[%q].aws_autoscaling_group.edge["edges"]`, n.Region))
	}
	w.converge(groups...)
	instances := w.instances(true)
	require.NotEmpty(w, instances, "the scenario must need edges")
	w.edge = w.cloud.Boot(instances[0])
	w.awaitService(w.edge)
	w.edge.Run("test -s /etc/meridian/join-token && test ! -e /etc/meridian/issuer.pem")
	w.edgeID = w.edge.Run(". /usr/local/lib/meridian/install.conf; echo $REGION") + "-edge-" + strings.TrimPrefix(w.edge.ID, "i-")
	w.awaitStatus(w.nodes[0].Name, "the edge", func(s status) bool { return s.state(w.edgeID) == "alive" })
	w.awaitReady(w.url(w.edgeID))
	require.NotContains(w, w.edge.Journal("--unit=meridian"), `"actor":"acme"`, "an edge orders no certificate")
	w.call(w.nodes[1].Name, w.edgeID)
}

func (w *way) removeEdge() {
	hangUp := w.stayIn("last", w.edgeID)
	defer hangUp()
	w.edge.ShutDown()
	journal := w.edge.Journal("--unit=meridian")
	assert.Regexp(w, `"msg":"draining".*"participants":1`, journal)
	assert.Contains(w, journal, "meridian.service: Deactivated successfully")
	// It has left, and not failed: its network was up until it had said so.
	w.awaitLog(w.nodes[0], `"mesh member left","node":"`+w.edgeID)

	w.edge.Start()
	w.awaitService(w.edge)
	w.edge.Run("systemctl stop meridian && seq 29 >/var/lib/meridian-update/sick")
	require.Eventually(w, func() bool { _, err := w.edge.Try("true"); return err != nil }, testneed.Patience, time.Second)
	require.Contains(w, w.edge.Journal("--unit=meridian-update"), "has not answered")
	w.terminate(w.edge)
}

func (w *way) restart() {
	m := w.nodes[1]
	m.ShutDown()
	m.Start()
	w.awaitService(m)
	w.requireDataDisk(m)
	w.awaitMesh()
}

func (w *way) replace() {
	const identity = "sha256sum /var/lib/meridian/node.key /var/lib/meridian/node.crt"
	old := w.nodes[0]
	before := old.Run(identity)
	old.ShutDown()
	w.replaceResources(0, "aws_instance")
	assert.Equal(w, before, w.nodes[0].Run(identity))
	w.call(w.nodes[2].Name, old.Name)
}

// replaceResources cuts the power of a node, and boots its new machine.
func (w *way) replaceResources(node int, kinds ...string) {
	old := w.nodes[node]
	w.terminate(old)
	var flags []string
	for _, kind := range kinds {
		flags = append(flags, fmt.Sprintf("-replace=module.meridian.module.region[%q].%s.node[%q]", w.planned[old.Name].Region, kind, old.Name))
	}
	w.converge(flags...)

	instances := w.instances(false)
	i := instances[slices.IndexFunc(instances, func(i machines.Instance) bool { return i.Name == old.Name })]
	require.NotEqual(w, old.ID, i.ID)
	require.Equal(w, old.PublicIP, i.PublicIP)
	w.nodes[node] = w.cloud.Boot(i)
	w.awaitService(w.nodes[node])
	w.awaitMesh()
}

func (w *way) revoke() {
	dir := w.TempDir()
	for name, text := range w.caFiles {
		require.NoError(w, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	w.meridian("ca", "revoke", "--dir", dir, "--node", w.nodes[2].Name, "--tell", w.planned[w.nodes[0].Name].Mesh)
	for _, m := range w.nodes[:2] {
		w.awaitLog(m, `"action":"node.revoke","object":"node/`+w.nodes[2].Name)
	}
}

func (w *way) destroy() {
	for _, m := range w.nodes {
		w.terminate(m)
	}
	w.config.Destroy()
	require.Empty(w, w.account.Inventory().All)
}
