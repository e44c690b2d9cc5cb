//go:build linux

package boot

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/fakeaws"
	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestPackageFromInstallationToRemoval(t *testing.T) {
	machines.Need(t)
	deb, err := os.ReadFile(os.Getenv("MERIDIAN_DEB"))
	require.NoError(t, err)
	cloud := machines.NewCloud(t, fakeaws.Start(t, fakeaws.Options{}).URL)
	m := cloud.Boot(machines.Instance{
		ID: "i-package", Name: "package", Region: "eu-west-1", Zone: "eu-west-1a", PublicIP: "203.0.113.10", UserData: []byte("#!/bin/sh\n"),
	})
	m.Await()
	const file, pid = "/etc/meridian/meridian.yaml", "systemctl show --property MainPID meridian"
	until := func(command string) {
		t.Helper()
		require.Eventually(t, func() bool { _, err := m.Try(command); return err == nil }, testneed.Patience, time.Second, command)
	}

	m.Upload("/root/meridian.deb", deb)
	m.Run("dpkg --install /root/meridian.deb")
	m.Upload(file, []byte(`
node: {id: a, region: eu-west}
data_dir: /var/lib/meridian
keys: {app: the-secret-of-the-key-in-this-test}
mesh: {listen: '127.0.0.1:7946', bootstrap: true, create_ca: true}
http: {listen: '127.0.0.1:7880', admin_token: the-first-admin-token}
calls: {database_node: a}
projects: {seal_key: the-seal-key-of-the-mesh-in-this-test}
backup: {every: 1m, storage: {folder: /var/backups/meridian}}
`))
	m.Run("systemctl enable --now meridian")
	until("meridian status " + file + " | grep 'a has .*the only copy of the calls database'")
	running := m.Run(pid)

	_, err = m.Try("sed -i 's/^calls:/cals:/; s/first-admin/second-admin/' " + file + " && systemctl reload meridian")
	require.Error(t, err)
	m.Run("sed -i 's/^cals:/calls:/' " + file + " && systemctl reload meridian")
	until("meridian status " + file)
	require.Contains(t, m.Run("dpkg --install /root/meridian.deb"), "one node at a time")
	require.Equal(t, running, m.Run(pid), "neither a reload nor an upgrade restarts the node")

	until("meridian backups " + file + " | grep -w complete")
	m.Run("systemctl stop meridian && find /var/lib/meridian -mindepth 1 -delete")
	require.Contains(t, m.Run("meridian backups "+file+" --out /root/mesh.tar"), "calls database")
	m.Run("meridian restore /root/mesh.tar --config " + file + " && test -s /var/lib/meridian/calls/calls.db && systemctl start meridian")
	until("meridian status " + file + " | grep 'leader a'")

	m.Run("dpkg --purge meridian")
	require.Equal(t, "MainPID=0", m.Run(pid))
	m.Run("test -s /var/lib/meridian/calls/calls.db && test -s " + file)
}
