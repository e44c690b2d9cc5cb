//go:build linux

package machines

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestMain(m *testing.M) { Main(m) }

func TestTheHostsNetworkIsRefused(t *testing.T) {
	own, err := os.Readlink("/proc/self/ns/net")
	require.NoError(t, err)
	for _, outside := range []string{"", own} {
		t.Setenv(outsideVariable, outside)
		require.ErrorContains(t, isolated(), "the host's network")
	}
}

// The emulation refuses what AWS refuses, so that a machine that works here has not only had luck.
func TestTheCloudRefuses(t *testing.T) {
	c := NewCloud(t, "")
	require.ErrorContains(t, isolated(), "not isolated", "a namespace with a link is refused")
	m := c.Boot(Instance{
		ID: "i-0123", Name: "test", Region: "eu-west-1", Zone: "eu-west-1a", PublicIP: "203.0.113.7", Role: "role",
		Ingress:  []Rule{{Protocol: "tcp", From: 22, To: 22, Sources: []string{Internet + "/32"}}},
		UserData: []byte("#cloud-config\npackage_update: true\nruncmd: [[touch, /booted]]\n"),
	})
	m.Await()
	m.Run("test -e /booted")
	require.Equal(t, "401", m.Run("curl -s -w '%{http_code}' http://"+metadataAddress+"/latest/user-data"), "IMDSv1")

	ssh, err := net.DialTimeout("tcp", m.PublicIP+":22", testneed.Patience)
	require.NoError(t, err)
	require.NoError(t, ssh.Close())
	_, err = net.DialTimeout("tcp", m.PublicIP+":23", time.Second)
	require.ErrorContains(t, err, "timeout", "the security group drops what the machine itself would refuse")

	ask := func(secret string) string {
		return m.Run("curl -s --aws-sigv4 aws:amz:eu-west-1:ssm -u " + m.session.accessKey + ":" + secret + " -H 'X-Amz-Security-Token: " + m.session.token +
			`' -H 'X-Amz-Target: AmazonSSM.GetParameter' -d '{"Name":"/other"}' https://ssm.eu-west-1.amazonaws.com/`)
	}
	require.Contains(t, ask("wrong"), "InvalidSignature")
	require.Contains(t, ask(m.session.secretKey), "AccessDenied")
	m.ShutDown()
}
