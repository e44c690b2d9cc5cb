//go:build long

package helm

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// TestPodsCarryCalls runs a mesh of three regions, one for each value of network, on machines behind a NAT. A second mesh has only hostNetwork.
func TestPodsCarryCalls(t *testing.T) {
	c := newCloud(t)
	c.addMachine(11, "us", true)
	c.addMachine(12, "us", true)
	c.addMachine(13, "eu", true)
	c.addMachine(14, "ap", false)
	c.addMachine(15, "alone", false)
	c.addMachine(16, "alone", false)
	certificate := newCertificate(t, "us.test", "*.us.test", "eu.test", "*.eu.test")
	client := newContainer(t, c.outside("client", "203.0.113.100"))
	// Like a home router, the client admits only answers. Otherwise a pod that no Service leads to would reach it by its own ICE checks.
	client.host.NFT("table ip home { chain in { type filter hook input priority 0; ct state new drop; }; }")
	client.env["SSL_CERT_FILE"] = "/roots.pem"
	client.write("/roots.pem", certificate["tls.crt"], 0o644)
	call := func(patience time.Duration, urls ...string) error {
		client.write("/etc/hosts", c.names, 0o644)
		_, err := testhosts.CallWith(func(args ...string) *exec.Cmd { return client.command(append([]string{"/meridian"}, args...)...) }, urls, patience)
		return err
	}

	t.Log("hostNetwork: pods that know only each other's private addresses start a mesh")
	alone := c.namespace("alone", "privileged")
	c.helm(alone, `
region: us-west
url: ws://198.51.100.15:7880
bootstrap: true
publicAddress: {find: true, stunServers: [`+stunServer+`]}
nodes: {replicas: 2}
nodeSelector: {pool: alone}
`, "install", "calls", chart)
	c.rollOut(alone, 2)
	for _, name := range []string{"calls-0", "calls-1"} {
		p := c.pod(alone, name)
		public := strings.Replace(p.address, "10.0.0.", "198.51.100.", 1)
		c.reach(p, "ws://198.51.100.15:7880", public+":7946", public+":7882", public+":7881")
	}
	require.NoError(t, call(testneed.Patience, "ws://198.51.100.15:7880", "ws://198.51.100.16:7880"))
	c.helm(alone, "", "uninstall", "calls")
	c.until("its pods have ended", func() bool { return len(c.running) == 0 })

	t.Log("node ports, at the machines' own addresses")
	us := c.namespace("us", "restricted")
	c.secret(us, "tls", certificate)
	c.helm(us, `
region: us-east
url: wss://us.test
podURL: wss://{pod}.us.test
bootstrap: true
network: NodePort
nodes: {replicas: 2}
nodeSelector: {pool: us}
ingress: {enabled: true, tlsSecret: tls}
`, "install", "calls", chart)
	c.serveIngress(us, c.machines["machine-11"])
	c.rollOut(us, 2)
	usPods := []string{"wss://calls-0.us.test", "wss://calls-1.us.test"}
	c.reachNodePorts(us, "10.0.0.")
	require.Error(t, call(5*time.Second, usPods...), "private addresses are of no use to a client outside")

	t.Log("node ports, at the public addresses")
	c.helm(us, fmt.Sprintf("publicAddress: {find: true, stunServers: [%q]}", stunServer), "upgrade", "calls", chart, "--reuse-values")
	c.rollOut(us, 2)
	seed := c.reachNodePorts(us, "198.51.100.")
	require.NoError(t, call(testneed.Patience, append(usPods, "wss://us.test")...))

	t.Log("a load balancer with TLS at port 443, and hostNetwork without a STUN server")
	eu, ap := c.namespace("eu", "restricted"), c.namespace("ap", "privileged")
	c.secret(eu, "tls", certificate)
	c.names += "192.0.2.10 calls-0.eu.test\n"
	c.helm(eu, `
region: eu-west
url: wss://eu.test
podURL: wss://{pod}.eu.test
seeds: [`+seed+`]
network: LoadBalancer
loadBalancers: {pods: [{address: 192.0.2.10}]}
ports: {mediaUDP: 443}
tlsSecret: tls
nodes: {replicas: 1}
nodeSelector: {pool: eu}
`, "install", "calls", chart)
	c.helm(ap, `
region: ap-south
url: ws://198.51.100.14:7880
seeds: [192.0.2.10:7946]
publicAddress: {find: true}
nodes: {replicas: 1}
nodeSelector: {pool: ap}
`, "install", "calls", chart)
	c.rollOut(eu, 1)
	c.rollOut(ap, 1)
	reachBalancer := func() {
		c.until("a client reaches the load balancer", func() bool { return status(clientOn(client.host), "https://192.0.2.10/readyz") == http.StatusOK })
		c.reach(c.pod(eu, "calls-0"), "wss://calls-0.eu.test", "192.0.2.10:7946", "192.0.2.10:443", "192.0.2.10:7881")
	}
	reachBalancer()
	c.reach(c.pod(ap, "calls-0"), "ws://198.51.100.14:7880", "198.51.100.14:7946", "198.51.100.14:7882", "198.51.100.14:7881")
	all := slices.Concat([]string{"wss://calls-0.eu.test", "ws://198.51.100.14:7880"}, usPods)
	require.NoError(t, call(testneed.Patience, all...))
	for _, port := range []string{"192.0.2.10:7881", "198.51.100.14:7881", strings.TrimSuffix(seed, "30003") + "30005"} {
		conn, err := client.host.Dial(t.Context(), "tcp", port)
		require.NoError(t, err, "media over TCP")
		conn.Close()
	}
	requireTURN(t, client.host, "192.0.2.10:443")

	t.Log("a deleted pod keeps its load balancer while it drains, and leaves the shared Service")
	c.hold = "preStop"
	c.send("DELETE", at(eu, "pods/calls-0"), fields{})
	c.until("the pod is terminating", func() bool {
		return c.endpoint(eu, "calls") == "terminating" && c.endpoint(eu, "calls-0-public") == "ready terminating"
	})
	require.NoError(t, call(testneed.Patience, all...))
	c.hold = "SIGTERM"
	c.until("a client reaches the draining pod", func() bool {
		return status(clientOn(client.host), "https://192.0.2.10/readyz") == http.StatusServiceUnavailable
	})
	c.hold = ""
	c.rollOut(eu, 1)
	reachBalancer()
	require.NoError(t, call(testneed.Patience, all...))
}

// reachNodePorts checks both pods of a namespace at their machines' addresses in a network, and returns the mesh address of the last.
func (c *cloud) reachNodePorts(namespace, network string) (mesh string) {
	c.t.Helper()
	for i := range 2 {
		p := c.pod(namespace, fmt.Sprint("calls-", i))
		port := func(n int) string {
			return fmt.Sprintf("%s%d:%d", network, c.machines[p.Spec.NodeName].Addr().As4()[3], 30000+3*i+n)
		}
		mesh = port(0)
		c.reach(p, "wss://"+p.Metadata.Name+".us.test", mesh, port(1), port(2))
	}
	return mesh
}

// reach waits until a pod gives out these addresses, and 'meridian doctor' in it says that other nodes reach those for clients.
func (c *cloud) reach(p *runningPod, url, mesh, udp, tcp string) {
	c.t.Helper()
	var out []byte
	defer func() {
		if c.t.Failed() {
			c.t.Logf("the pod's last answer: %s", out)
		}
	}()
	c.until(fmt.Sprint("other nodes reach ", url, " ", mesh, " ", udp, " ", tcp), func() bool {
		out, _ = p.command("/meridian", "doctor", "/etc/meridian/meridian.yaml", "--json").Output()
		var report struct {
			Findings []struct{ Check, State, Text string }
		}
		_ = json.Unmarshal(out, &report)
		missing := map[string]string{"http": "http" + strings.TrimPrefix(url, "ws"), "nodes": "reached", "udp": udp, "tcp": tcp}
		for _, f := range report.Findings {
			if f.State == "ok" && strings.Contains(f.Text, missing[f.Check]) {
				delete(missing, f.Check)
			}
		}
		return len(missing) == 0
	})
	c.until("its address in the mesh is "+mesh, func() bool {
		base := strings.ToLower(p.Spec.Containers[0].LivenessProbe.HTTPGet.Scheme) + "://" + p.address + ":7880"
		res, err := apiclient.Client{HTTP: clientOn(p.host), Base: base, Token: adminToken}.Do(c.t.Context(), "GET", "/v1/status", nil)
		require.NoError(c.t, err)
		out = res.Body
		return strings.Contains(string(out), strconv.Quote(mesh))
	})
}

// requireTURN checks that a TURN server answers over TLS: it refuses an allocation without credentials (RFC 8656 §7.2).
func requireTURN(t *testing.T, from *testhosts.Host, address string) {
	tcp, err := from.Dial(t.Context(), "tcp", address)
	require.NoError(t, err)
	conn := tls.Client(tcp, &tls.Config{InsecureSkipVerify: true})
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(testneed.Patience)))
	overUDP := stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{17, 0, 0, 0}}
	_, err = stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassRequest), overUDP).WriteTo(conn)
	require.NoError(t, err)
	answer := &stun.Message{Raw: make([]byte, 1500)}
	_, err = answer.ReadFrom(conn)
	require.NoError(t, err)
	var refusal stun.ErrorCodeAttribute
	require.NoError(t, refusal.GetFrom(answer))
	require.Equal(t, stun.CodeUnauthorized, refusal.Code)
}

// endpoint returns the conditions of a Service's only endpoint.
func (c *cloud) endpoint(namespace, name string) string {
	var conditions []string
	for _, slice := range list[endpointSlice](c.cluster, at(namespace, "discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name="+name)) {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				conditions = append(conditions, "ready")
			}
			if e.Conditions.Terminating {
				conditions = append(conditions, "terminating")
			}
		}
	}
	return strings.Join(conditions, " ")
}
