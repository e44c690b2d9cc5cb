//go:build linux

package boot

import (
	"cmp"
	"encoding/base64"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testpage"
)

const (
	domain     = "call." + zone
	delegation = "edge." + domain + ". NS " + domain + "."
	// The network is isolated. The GeoIP database has these in Germany, the USA and India.
	firstIP, secondIP, thirdIP = "3.120.0.10", "3.208.0.10", "13.126.0.10"
	newIP, laterIP             = "3.208.0.11", "3.120.0.11"
)

var (
	joinLine = regexp.MustCompile(`echo mjt1\S+`)
	rootKey  = regexp.MustCompile(`mca1\S+`)
)

// bareMachine boots Debian, with the package in its root folder and the tutorial's ports open, except one of UDP.
func bareMachine(t *testing.T, cloud *machines.Cloud, name, address string, closed int) *machines.Machine {
	i := machines.Instance{ID: "i-" + name, Name: name, Region: "eu-west-1", Zone: "eu-west-1a", PublicIP: address, UserData: []byte("#!/bin/sh\n")}
	for protocol, ports := range map[string][]int{"tcp": {53, 80, 443, 7881}, "udp": {53, 7882, 7946}} {
		for _, port := range ports {
			if port != closed {
				i.Ingress = append(i.Ingress, machines.Rule{Protocol: protocol, From: port, To: port, Sources: []string{"0.0.0.0/0"}})
			}
		}
	}
	deb, err := os.ReadFile(os.Getenv("MERIDIAN_DEB"))
	require.NoError(t, err)
	m := cloud.Boot(i)
	m.Await()
	m.Upload("/meridian.deb", deb)
	m.Run(`echo "127.0.1.1 $(hostname)" >>/etc/hosts`) // for sudo
	return m
}

func awaitOutput(t *testing.T, m *machines.Machine, command, shown string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := m.Try(command)
		require.True(c, err == nil && testpage.Shows(shown, out), "%s\n%s", command, out)
	}, testneed.Patience, time.Second)
}

func TestTutorialOfThreeMachines(t *testing.T) {
	cloud := machines.NewCloud(t, "")
	cloud.SetRecords(domain+". A "+firstIP, delegation)
	on := map[string]*machines.Machine{}
	addresses := map[string]string{"first": firstIP, "second": secondIP, "third": thirdIP}
	for name, address := range addresses {
		on[name] = bareMachine(t, cloud, name, address, 0)
	}
	page, err := os.ReadFile("../../../docs/tutorials/three-machines.md")
	require.NoError(t, err)
	steps, err := testpage.Parse(strings.NewReplacer("call.example.org", domain, "203.0.113.10", firstIP).Replace(string(page)))
	require.NoError(t, err)
	var printed string
	// follow runs the steps of the sections with some numbers.
	follow := func(numbers string) {
		for _, s := range steps {
			for name := range strings.SplitSeq(s.Options["on"], ",") {
				if !strings.Contains(numbers, s.Section[:1]) {
					continue
				} else if s.Has("until") {
					awaitOutput(t, on[name], "set -e\n"+s.Text, cmp.Or(s.Output, "…"))
					continue
				}
				const restore = "sudo meridian restore"
				text := strings.Replace(s.Text, restore, "echo "+rootKey.FindString(printed)+" | "+restore, 1)
				out := on[name].Run("set -e\n" + joinLine.ReplaceAllString(text, joinLine.FindString(printed)))
				require.True(t, testpage.Shows(s.Output, out), "line %d:\n%s", s.Line, out)
				printed += out + "\n"
			}
		}
	}
	require.Equal(t, "8", steps[len(steps)-1].Section[:1])
	follow("1")
	firstBackup := time.Now().Add(5 * time.Minute)
	awaitOutput(t, on["first"], "meridian operators invite Olga --role administrator", "…")
	admin := newMember(t, cloud, firstIP, printed)
	follow("2345")
	cloud.SetRecords(domain+". A "+secondIP, domain+". A "+thirdIP, domain+". A "+firstIP, delegation)
	for _, m := range on {
		require.NotContains(t, m.Run("meridian doctor /etc/meridian/meridian.yaml"), "warning")
		secrets := regexp.MustCompile(`[\w-]{52,}`).FindAllString(m.Run("meridian config show; cat /etc/meridian/shared.key")+" "+joinLine.FindString(printed), -1)
		require.Len(t, secrets, 6)
		require.Empty(t, m.Run("grep -rlF -e "+strings.Join(secrets, " -e ")+" /var/lib/meridian /var/log || :"))
	}

	links := regexp.MustCompile(`https://\S+#token=\S+`).FindAllString(printed, -1)
	meetInBrowsers(t, cloud, links, "eu-central", "ap-south").hangUp()
	time.Sleep(time.Until(firstBackup))
	follow("6")
	require.Contains(t, on["second"].Run("meridian status"), "Backups: the latest complete one")
	backups, err := base64.StdEncoding.DecodeString(on["third"].Run("base64 -w0 backups.tar"))
	require.NoError(t, err)
	require.NotContains(t, string(backups), "Olga")

	setRecords := func() {
		records := []string{delegation}
		for _, address := range addresses {
			records = append(records, domain+". A "+address)
		}
		cloud.SetRecords(records...)
	}
	idOf := func(name string) string {
		return strings.TrimSpace(on[name].Run(`sed -n 's/^  id: "\(.*\)"/\1/p' /etc/meridian/meridian.yaml`))
	}
	revoke := func(ids, witness string) {
		on[witness].Run("echo " + rootKey.FindString(printed) + " | meridian ca revoke --root-key --node " + ids +
			" --tell " + addresses[witness])
	}
	// replace follows section 7 for a machine. The new one is in the same region, and has another name.
	replace := func(name, witness string, meanwhile func()) {
		id := idOf(name)
		address := strings.TrimSuffix(addresses[name], "10") + "20"
		on[name].Terminate()
		delete(addresses, name)
		for _, address := range addresses {
			admin.isServedBy(address)
		}
		meanwhile()
		setRecords()
		revoke(id, witness)
		on[name], addresses[name] = bareMachine(t, cloud, name+"2", address, 0), address
		line := joinLine.FindString(on[witness].Run("meridian invite"))
		on[name].Run("dpkg --install meridian.deb && " + line + " | meridian join --systemd")
		setRecords()
		awaitOutput(t, on[witness], "meridian status", "…\nFailure tolerance: … the loss of 1 …\n…")
	}
	replace("first", "second", func() {
		awaitOutput(t, on["second"], "meridian config show | sed 's/room: 100/room: 50/' | meridian config apply -", "…")
		awaitOutput(t, on["third"],
			"meridian config show | grep 'room: 50' && ! meridian status | grep 'eu-central.* alive'", "…")
		meetInBrowsers(t, cloud, links, "us-east", "ap-south").hangUp()
	})
	replace("second", "third", func() {})
	replace("third", "first", func() {})

	t.Log("two of three are lost for good")
	lost := idOf("first") + "," + idOf("second")
	on["first"].Terminate()
	on["second"].Terminate()
	revoke(lost, "third")
	admin.isServedBy(addresses["third"])
	on["third"].Run("systemctl restart meridian")
	awaitOutput(t, on["third"], "meridian status | grep leader", "…")
	admin.isServedBy(addresses["third"])

	on["third"].Terminate()
	cloud.SetRecords(domain+". A "+newIP, delegation)
	on["new"] = bareMachine(t, cloud, "new", newIP, 0)
	on["new"].Upload("/backups.tar", backups)
	follow("8")
	require.Len(t, slices.Compact(rootKey.FindAllString(printed, -1)), 1, "the root key stays the one secret")
	require.Contains(t, printed, "olga (Olga), administrator")
	admin.isServedBy(newIP)
	on["new"].Run("meridian operators list | grep held")
	on["new"].Run("meridian operators confirm olga && ! meridian operators list | grep held")
	later := bareMachine(t, cloud, "later", laterIP, 0)
	lines := joinLine.FindAllString(printed, -1)
	later.Run("dpkg --install meridian.deb && " + lines[len(lines)-1] + " | meridian join --systemd")
	meetInBrowsers(t, cloud, links, "us-east", "eu-central").hangUp()
}

func TestInitAndJoinWithoutAPackageRefuseBadInput(t *testing.T) {
	cloud := machines.NewCloud(t, "")
	first, second := bareMachine(t, cloud, "first", firstIP, 0), bareMachine(t, cloud, "second", secondIP, 0)
	const unpack, program = "dpkg --extract /meridian.deb /opt", "/opt/usr/bin/meridian"
	const initialize, join = program + " init --systemd --domain " + domain, " | " + program + " join --systemd"
	refuses := func(m *machines.Machine, command, cause string) {
		t.Helper()
		const list = "find /etc /var/lib /usr/local -path '*meridian*' ! -path '/var/lib/meridian/*' | sort"
		before := m.Run(list)
		out, err := m.Try(command)
		require.Error(t, err, out)
		assert.Contains(t, out, cause)
		assert.NotContains(t, out, "mjt1.")
		require.Equal(t, before, m.Run(list))
	}
	first.Run(unpack)
	second.Run(unpack)
	refuses(first, initialize, "does not resolve")
	cloud.SetRecords(domain+". A "+secondIP, delegation)
	refuses(first, initialize, "correct the A record")
	cloud.SetRecords(domain + ". A " + firstIP)
	refuses(first, initialize, "check the NS record")
	cloud.SetRecords(domain+". A "+firstIP, delegation)
	refuses(first, "runuser -u nobody -- "+initialize, "sudo")
	refuses(first, "MERIDIAN_HTTP_LISTEN=127.0.0.53:53 "+initialize, "nothing was installed")
	foreign := joinLine.FindString(first.Run(program + " init --dir '/srv/another one' " + domain))
	founded := first.Run("umask 077; " + initialize)
	line, rootKey := joinLine.FindString(founded), rootKey.FindString(founded)
	require.Empty(t, first.Run("find /etc/meridian /var/lib/meridian -name ca.key"))
	refuses(first, initialize, "is a node already")
	refuses(first, line+join, "is a node already")

	refuses(second, joinLine.FindString(first.Run("meridian invite --ttl 1ms"))+join, "expired")
	refuses(second, line[:len(line)-2]+join, "cut short")
	refuses(second, foreign+join, "another mesh")
	refuses(second, program+" join $("+line+")", "standard input")
	for port, cause := range map[int]string{7882: "media over UDP does not reach", 7946: "open UDP port 7946"} {
		m := bareMachine(t, cloud, "closed"+cause[:4], thirdIP, port)
		m.Run(unpack)
		refuses(m, line+join, cause)
		m.Terminate()
	}
	first.Run("systemctl stop meridian")
	refuses(second, line+join, "UDP port 7946 is open")
	first.Run("systemctl start meridian")
	awaitOutput(t, first, "meridian status | grep 'leader eu'", "…")

	// A backup has the shared configuration, and a restore follows it.
	first.Run("meridian config show | sed 's/  app:/  rotated:/' | meridian config apply - && meridian backup /root/mesh.tar")
	first.Run("systemctl stop meridian && find /var/lib/meridian -mindepth 1 -delete")
	refuses(first, "meridian check-config /etc/meridian/meridian.yaml", "restore a backup")
	first.Run("meridian restore /root/mesh.tar --config /etc/meridian/meridian.yaml && systemctl start meridian")
	awaitOutput(t, first, "meridian status | grep 'leader eu'", "…")
	second.Run(joinLine.FindString(first.Run("meridian invite --edge")) + " | fold -w 72" + join)
	second.Run("test ! -e /etc/meridian/issuer.pem && meridian config show | grep rotated:")
	require.NotContains(t, second.Journal("--unit=meridian"), `"actor":"acme"`, "an edge orders no certificate")

	// An old copy of the CA lifts no revocation.
	const revoke = "meridian ca revoke --tell " + firstIP
	first.Run("for dir in ca mesh-ca; do echo " + rootKey + " | meridian ca import --dir /root/$dir; done")
	require.Contains(t, first.Run(revoke+" --dir /root/ca --node lost"), "knows no node named lost")
	first.Run(revoke + " --dir /root/mesh-ca --node other")
	refuses(second, line+" | meridian join --dir /srv/new --name lost", "revoked")
}
