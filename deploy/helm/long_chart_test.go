//go:build long

package helm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const firstRegion = `
region: us-east
url: wss://call.example.org
bootstrap: true
`

// releasedValues sets every value that chart 0.1.0 has.
const releasedValues = `
image: {repository: registry.test/meridian, tag: 1, pullPolicy: Always}
region: eu-west
url: wss://call.example.org
secret: meridian
bootstrap: false
seeds: [203.0.113.10:7946]
nodes: {replicas: 2, storage: 2Gi, storageClass: fast}
edges: {enabled: true, min: 1, max: 4, cpuRatio: 500m}
drainDeadline: 90s
ports: {http: 8880, mesh: "8946", mediaUDP: 8882, mediaTCP: 8881}
mediaAddresses: [203.0.113.20]
service: {type: LoadBalancer, annotations: {a: b}}
resources: {requests: {cpu: 1}}
nodeSelector: {media: "yes"}
tolerations: [{key: media, operator: Exists}]
config: {rooms: {speakers: 7}, log: {level: debug}}
ofAnotherTool: true
`

// addedToPods makes the last release's chart give the pods what this one gives them by itself.
const addedToPods = `
env: [{name: MERIDIAN_BACKUP_STORAGE_KEY, valueFrom: {secretKeyRef: {name: meridian, key: backup-key, optional: true}}}]
`

const threeBalancers = `
network: LoadBalancer
loadBalancers: {pods: [{address: 192.0.2.10}, {address: 192.0.2.11}, {address: 192.0.2.12}]}
`

// sealKey gives the pods the key that ingresses need.
const sealKey = "env: [{name: MERIDIAN_PROJECTS_SEAL_KEY, valueFrom: {secretKeyRef: {name: seal, key: key}}}]\n"

// TestChart installs the chart in a cluster without machines: the controllers create the pods, and nothing runs them.
func TestChart(t *testing.T) {
	var on machine = thisMachine{}
	if netns.Available() == nil {
		on = testhosts.New(t).Host("control")
	}
	c := startCluster(t, on, "127.0.0.1")
	for name, test := range map[string]func(*testing.T, *cluster){
		"upgrade from the last release": upgradeFromLastRelease,
		"baseline refuses hostNetwork":  baselineRefusesHostNetwork,
		"node ports":                    nodePorts,
		"load balancers":                loadBalancers,
		"encoders":                      encoders,
		"secrets of the platform":       secretsOfThePlatform,
		"examples of the manual":        examplesOfTheManual,
		"a broken release":              brokenRelease,
		"refusals":                      refusals,
		"lint":                          lint,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c.in(t))
		})
	}
}

func upgradeFromLastRelease(t *testing.T, c *cluster) {
	old, ns := lastReleasesChart(t), c.namespace("upgraded", "privileged")
	c.helm(ns, releasedValues+addedToPods, "install", "calls", old)
	before := c.pods(ns, 3)
	revision := c.revision(ns)

	// With --reuse-values the templates get the defaults of the old chart, and none for the values that are new.
	c.helm(ns, "", "upgrade", "calls", chart, "--reuse-values")
	notes := c.helm(ns, releasedValues, "upgrade", "calls", chart)
	assert.Contains(t, notes, `warning: the chart has no value "ofAnotherTool"`)
	assert.Equal(t, revision, c.revision(ns), "the same values make the same pods, except for addedToPods")
	isEdge := func(p pod) bool { return p.Metadata.Labels["app.kubernetes.io/component"] == "edge" }
	var after []pod
	until(t, "the edge, and no other pod, is ephemeral", func() bool {
		after = c.pods(ns, 3)
		return !slices.ContainsFunc(after, func(p pod) bool { return isEphemeral(p) != isEdge(p) })
	})
	c.checkConfigs(after)
	assert.Equal(t, uids(slices.DeleteFunc(slices.Clone(before), isEdge)), uids(slices.DeleteFunc(after, isEdge)))
	for _, p := range before {
		assert.True(t, p.Spec.HostNetwork)
		assert.Equal(t, 120, p.Spec.TerminationGracePeriodSeconds)
		assert.Equal(t, "drain", p.Spec.Containers[0].Lifecycle.PreStop.Exec.Command[1])
	}
	c.checkConfigs(before)

	// The API server refuses a change of an immutable field, so these upgrades and the rollback show that there is none.
	c.helm(ns, "{network: NodePort, firstNodePort: 30060, edges: {enabled: false}, mediaAddresses: []}", "upgrade", "calls", chart, "--reuse-values")
	assert.NotEqual(t, revision, c.revision(ns))
	c.helm(ns, threeBalancers, "upgrade", "calls", chart, "--reuse-values")
	assert.Contains(t, c.helm(ns, sealKey+"encoders: {enabled: true, host: live.example.org, from: [0.0.0.0/0]}", "upgrade", "calls", chart, "--reuse-values"), "RTMP at TCP 1935")
	c.helm(ns, "", "rollback", "calls", "1")
	assert.Equal(t, revision, c.revision(ns))
	out, err := c.tryHelm(ns, "nodes: {storage: 3Gi}", "upgrade", "calls", chart, "--reuse-values")
	require.Error(t, err)
	assert.Contains(t, out, "updates to statefulset spec for fields other than")

	c.uninstall(ns, "persistentvolumeclaims/data-calls-0", "persistentvolumeclaims/data-calls-1")
}

func baselineRefusesHostNetwork(t *testing.T, c *cluster) {
	for _, level := range []string{"baseline", "restricted"} {
		ns := c.namespace(level, level)
		assert.Contains(t, c.helm(ns, firstRegion, "install", "calls", chart), "the namespace may forbid hostNetwork")
		type event struct{ Message string }
		until(t, "the StatefulSet reports that its pod was refused", func() bool {
			return slices.ContainsFunc(list[event](c, at(ns, "events")), func(e event) bool {
				return strings.Contains(e.Message, `violates PodSecurity "`+level) && strings.Contains(e.Message, "hostNetwork=true")
			})
		})
		assert.Empty(t, list[pod](c, at(ns, "pods")))
	}
}

func nodePorts(t *testing.T, c *cluster) {
	ns := c.namespace("node-ports", "restricted")
	values := firstRegion + "network: NodePort\npodURL: wss://{pod}.call.example.org\ningress: {enabled: true, className: nginx, annotations: {a: b}}\n"
	notes := c.helm(ns, values, "install", "calls", chart)
	assert.Contains(t, notes, "Open the ports 30000 to 30008")
	assert.NotContains(t, notes, "warning", "NOTES.txt knows all of values.yaml")
	revision := c.revision(ns)
	for _, p := range c.pods(ns, 3) {
		ready := p.Spec.Containers[0].ReadinessProbe
		assert.Greater(t, (ready.FailureThreshold-1)*ready.PeriodSeconds, p.Spec.TerminationGracePeriodSeconds, "a draining pod stays ready")
	}

	c.helm(ns, values+"nodes: {replicas: 4}", "upgrade", "calls", chart)
	c.checkConfigs(c.pods(ns, 4))
	assert.Equal(t, revision, c.revision(ns), "a further pod restarts no other")
	assert.Equal(t, []servicePort{{"mesh", "UDP", 30009}, {"media", "UDP", 30010}, {"media-tcp", "TCP", 30011}},
		get[service](c, at(ns, "services/calls-3-public")).Spec.Ports)

	out, err := c.tryHelm(ns, values, "upgrade", "calls", chart)
	require.Error(t, err)
	assert.Contains(t, out, "kubectl scale --namespace node-ports statefulset/calls --replicas 3")
	c.send("PATCH", at(ns, "apps/v1/statefulsets/calls/scale"), fields{"spec": fields{"replicas": 3}})
	c.pods(ns, 3)
	c.helm(ns, values, "upgrade", "calls", chart)
	assert.ErrorContains(t, c.request("GET", at(ns, "services/calls-3-public"), nil, nil), "404")

	c.uninstall(ns, "persistentvolumeclaims/data-calls-0", "persistentvolumeclaims/data-calls-1", "persistentvolumeclaims/data-calls-2",
		"persistentvolumeclaims/data-calls-3")
}

func loadBalancers(t *testing.T, c *cluster) {
	ns := c.namespace("load-balancers", "restricted")
	c.secret(ns, "tls", newCertificate(t, "call.example.org"))
	c.helm(ns, firstRegion+`
network: LoadBalancer
nodes: {replicas: 2}
ports: {mediaUDP: 443}
tlsSecret: tls
service: {type: LoadBalancer}
loadBalancers:
  class: example.org/balancer
  splitProtocols: true
  annotations: {shared: all, own: none}
  pods: [{address: 192.0.2.10}, {address: 192.0.2.11, annotations: {own: second}}, {address: 192.0.2.12}]
`, "install", "calls", chart)
	c.checkConfigs(c.pods(ns, 2))

	udp, tcp := get[service](c, at(ns, "services/calls-0-udp")), get[service](c, at(ns, "services/calls-0-tcp"))
	assert.Equal(t, []servicePort{{"mesh", "UDP", 7946}, {"media", "UDP", 443}}, udp.Spec.Ports)
	assert.Equal(t, []servicePort{{"media-tcp", "TCP", 7881}, {"https", "TCP", 443}}, tcp.Spec.Ports)
	assert.Equal(t, []string{"192.0.2.10", "192.0.2.10"}, []string{udp.Spec.LoadBalancerIP, tcp.Spec.LoadBalancerIP})
	assert.Equal(t, "example.org/balancer", udp.Spec.LoadBalancerClass)
	assert.Equal(t, "Local", get[service](c, at(ns, "services/calls")).Spec.ExternalTrafficPolicy)
	second := get[service](c, at(ns, "services/calls-1-udp"))
	assert.Empty(t, second.Spec.LoadBalancerIP, "its annotations ask for the address")
	assert.Subset(t, second.Metadata.Annotations, map[string]string{"shared": "all", "own": "second"})
	assert.Contains(t, get[configMap](c, at(ns, "configmaps/calls")).Data["calls-0.yaml"], "turn:\n  enabled: false", "no name leads to one pod")

	c.uninstall(ns, "persistentvolumeclaims/data-calls-0", "persistentvolumeclaims/data-calls-1", "secrets/tls")
}

func encoders(t *testing.T, c *cluster) {
	ns := c.namespace("encoders", "restricted")
	c.secret(ns, "tls", newCertificate(t, "call.example.org", "live.example.org"))
	config := func() string { return get[configMap](c, at(ns, "configmaps/calls")).Data["calls-0.yaml"] }
	c.secret(ns, "seal", map[string]string{"key": strings.Repeat("k", 64)})
	const base = firstRegion + sealKey + "network: NodePort\nfirstNodePort: 30090\nnodes: {replicas: 1}\n"
	c.helm(ns, base, "install", "calls", chart)
	assert.NotContains(t, config(), "ingress", "a release without ingresses rejects that section")
	assert.NotContains(t, c.contents(ns), "services/calls-encoders")
	revision := c.revision(ns)

	notes := c.helm(ns, base+"encoders: {enabled: true, host: live.example.org, from: [203.0.113.0/24]}", "upgrade", "calls", chart)
	assert.Contains(t, notes, "live.example.org: RTMP at TCP 1935, SRT at UDP 9000.", "without a certificate there is no RTMPS")
	assert.NotContains(t, notes, "warning")
	assert.Contains(t, config(), "ingress:\n  host: live.example.org\n  rtmp: 0.0.0.0:1935\n  srt: 0.0.0.0:9000\n")
	shared := get[service](c, at(ns, "services/calls-encoders")).Spec
	assert.Equal(t, []servicePort{{"rtmp", "TCP", 1935}, {"srt", "UDP", 9000}}, shared.Ports)
	assert.Equal(t, []string{"203.0.113.0/24"}, shared.LoadBalancerSourceRanges)
	assert.Equal(t, "Local", shared.ExternalTrafficPolicy)
	require.NotEqual(t, revision, c.revision(ns))
	revision = c.revision(ns)
	c.helm(ns, "encoders: {from: [198.51.100.0/24]}", "upgrade", "calls", chart, "--reuse-values")
	assert.Equal(t, revision, c.revision(ns), "other networks restart no pod")

	c.helm(ns, base+"encoders: {enabled: true, host: live.example.org, ports: {rtmp: 30095, srt: 0}, service: {type: NodePort}}", "upgrade", "calls", chart)
	assert.Equal(t, []servicePort{{"rtmp", "TCP", 30095}}, get[service](c, at(ns, "services/calls-encoders")).Spec.Ports)
	c.uninstall(ns, "persistentvolumeclaims/data-calls-0", "secrets/seal", "secrets/tls")

	c.helm(ns, base+`
tlsSecret: tls
encoders:
  enabled: true
  host: live.example.org
  from: [0.0.0.0/0]
  ports: {rtmps: 443}
  service: {splitProtocols: true, address: 192.0.2.20, class: example.org/balancer}
`, "install", "calls", chart)
	c.checkConfigs(c.pods(ns, 1))
	tcp, udp := get[service](c, at(ns, "services/calls-encoders-tcp")).Spec, get[service](c, at(ns, "services/calls-encoders-udp")).Spec
	assert.Equal(t, []servicePort{{"rtmp", "TCP", 1935}, {"rtmps", "TCP", 443}}, tcp.Ports)
	assert.Equal(t, []servicePort{{"srt", "UDP", 9000}}, udp.Ports)
	assert.Equal(t, []string{"192.0.2.20", "192.0.2.20", "example.org/balancer"}, []string{tcp.LoadBalancerIP, udp.LoadBalancerIP, udp.LoadBalancerClass})
}

func secretsOfThePlatform(t *testing.T, c *cluster) {
	ns := c.namespace("platform", "restricted")
	c.secret(ns, "postgres", map[string]string{"uri": "postgres://meridian:password@127.0.0.1:1/meridian"})
	c.secret(ns, "platform", map[string]string{"MERIDIAN_WEBHOOKS": `[{url: "https://app.example.org/hooks?token=1"}]`})
	_, apns := newKey(t)
	c.send("PATCH", at(ns, "secrets/meridian"), fields{"stringData": fields{"apns.p8": string(apns)}})
	c.helm(ns, firstRegion+`
network: LoadBalancer
loadBalancers: {pods: [{address: 192.0.2.10}]}
nodes: {replicas: 1}
env: [{name: MERIDIAN_CALLS_DATABASE, valueFrom: {secretKeyRef: {name: postgres, key: uri}}}]
envFrom: [{secretRef: {name: platform}}]
restartOnSecretChange: true
config: {calls: {push: {apns: {key_file: /etc/meridian/secret/apns.p8, key_id: ABCDE12345, team_id: TEAM123456, topic: org.example.app}}}}
`, "install", "calls", chart)
	pods := c.pods(ns, 1)
	c.checkConfigs(pods)
	revision := c.revision(ns)
	c.helm(ns, "", "upgrade", "calls", chart, "--reuse-values")
	require.Equal(t, revision, c.revision(ns))

	// The program reads both variables: it refuses them when they are wrong.
	c.send("PATCH", at(ns, "secrets/postgres"), fields{"stringData": fields{"uri": "mysql://db"}})
	c.send("PATCH", at(ns, "secrets/platform"), fields{"stringData": fields{"MERIDIAN_WEBHOOKS": "[{url: nowhere}]"}})
	out, err := c.checkConfig(pods[0])
	require.Error(t, err)
	assert.Contains(t, out, "calls.database")
	assert.Contains(t, out, "webhooks")
	c.helm(ns, "", "upgrade", "calls", chart, "--reuse-values")
	require.NotEqual(t, revision, c.revision(ns))
}

func brokenRelease(t *testing.T, c *cluster) {
	ns := c.namespace("broken", "privileged")
	c.helm(ns, firstRegion, "install", "calls", chart)
	before, revision := uids(c.pods(ns, 3)), c.revision(ns)
	sawBroken := false
	kubelet := func() {
		for _, p := range list[pod](c, at(ns, "pods")) {
			if p.Metadata.Labels["controller-revision-hash"] != revision {
				sawBroken = true
				continue
			}
			ready := []fields{{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}}
			_ = c.request("PATCH", at(ns, "pods/"+p.Metadata.Name+"/status"), fields{"status": fields{"phase": "Running", "conditions": ready}}, nil) // It may be gone.
		}
	}
	kubelet()
	ended := make(chan string, 1)
	go func() {
		out, _ := c.tryHelm(ns, "image: {tag: broken}", "upgrade", "calls", chart, "--reuse-values", "--rollback-on-failure", "--timeout", "45s")
		ended <- out
	}()
	until(t, "helm has ended", func() bool { kubelet(); return len(ended) > 0 })
	require.Contains(t, <-ended, "has been rolled back")
	require.True(t, sawBroken)
	after := c.pods(ns, 3)
	require.Equal(t, before[:2], uids(after)[:2])
	require.Equal(t, revision, after[2].Metadata.Labels["controller-revision-hash"])
}

func examplesOfTheManual(t *testing.T, c *cluster) {
	manual, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(manual, -1)
	require.NotEmpty(t, examples)
	base := c.write("base.yaml", []byte(firstRegion+"network: NodePort\nfirstNodePort: 30030"))
	for i, example := range examples {
		ns := c.namespace(fmt.Sprint("example-", i), "restricted")
		assert.NotContains(t, c.helm(ns, string(example[1]), "install", "calls", chart, "--values", base), "warning")
		until(t, "a pod is admitted", func() bool { return len(list[pod](c, at(ns, "pods"))) > 0 })
		c.helm(ns, "", "uninstall", "calls", "--wait")
	}
}

func refusals(t *testing.T, c *cluster) {
	ns := c.namespace("refusals", "privileged")
	const nodePort = firstRegion + "network: NodePort\n"
	const push = firstRegion + "encoders:\n  enabled: true\n  host: live.example.org\n"
	const pushFromAll = push + "  from: [0.0.0.0/0]\n"
	for values, want := range map[string]string{
		"region: us-east":                   "url: set the URL",
		"url: wss://call.example.org":       "region: set the region",
		firstRegion + "drainDeadline: soon": "write it as 90s or 2m",
		"{region: north-america-northeast-montreal-west, url: wss://b, edges: {enabled: true}}": "at most 63 are allowed",

		firstRegion + "network: nodeport":                              "'host', 'NodePort', 'LoadBalancer'",
		firstRegion + "publicAddress: {fnid: true}":                    "'fnid' not allowed",
		firstRegion + "publicAddress: {find: true}":                    "name a STUN server",
		firstRegion + "publicAddress: {stunServers: [stun.test:3478]}": "set publicAddress.find",
		firstRegion + "config: {mesh: {advertise: public}}":            "use publicAddress.find",
		firstRegion + "loadBalancers: {splitProtocols: true}":          "set network to LoadBalancer",
		firstRegion + "podURL: wss://{pod}.example.org":                "no Service leads to a single pod",
		firstRegion + "tlsSecret: tls\ningress: {enabled: true}":       "ingress.tlsSecret",

		nodePort + "edges: {enabled: true}":                         "raise nodes.replicas",
		nodePort + "mediaAddresses: [203.0.113.20]":                 "each pod has another address",
		nodePort + "podURL: wss://call.example.org/{pod}":           "{pod} in the host name",
		nodePort + "tlsSecret: tls\npodURL: ws://{pod}.example.org": "begin with wss://",
		nodePort + "config: {http: {tls: {mode: acme}}}":            "cert-manager",
		nodePort + "config: {turn: {enabled: true}}":                "set podURL",
		nodePort + "config: {media: {udp_port: 7000}}":              "config.media.udp_port",
		nodePort + "config: {dns: {listen: '0.0.0.0:53'}}":          "config.dns.listen",

		firstRegion + threeBalancers + "nodes: {replicas: 4}":                            "4 pods need as many addresses",
		firstRegion + threeBalancers + "publicAddress: {find: true}":                     "the address by which it leaves",
		firstRegion + threeBalancers + "tlsSecret: tls\nports: {mediaTCP: 443}":          "carries HTTPS and TURN",
		firstRegion + strings.Replace(threeBalancers, ".11", ".10", 1):                   "listed twice",
		firstRegion + strings.Replace(threeBalancers, "192.0.2.11", "lb.example.org", 1): "not valid ipv4",

		firstRegion + "encoders: {enabled: true}": "encoders.host: set the name",
		push: "name the networks of your encoders",
		push + "  service: {type: ClusterIP, class: a}": "remove class and address",
		pushFromAll: "set MERIDIAN_PROJECTS_SEAL_KEY",
		pushFromAll + "  service: {type: NodePort}":               "only a load balancer enforces it",
		pushFromAll + "  ports: {rtmp: 0, srt: 0}":                "RTMPS needs tlsSecret",
		pushFromAll + "  ports: {srt: 7882}":                      "UDP 7882 is the port of media",
		pushFromAll + "  ports: {rtmp: 30005}\nnetwork: NodePort": "TCP 30005 is the port of media",
		pushFromAll + "  ports: {rtmp: 1936}\ntlsSecret: tls":     "TCP 1936 is the port of rtmp",
		pushFromAll + "config: {ingress: {srt: '0.0.0.0:9001'}}":  "use encoders.ports.srt",
	} {
		out, err := c.tryHelm(ns, values, "install", "calls", chart)
		require.Error(t, err, values)
		assert.Contains(t, out, want, values)
	}
	assert.Equal(t, []string{"secrets/meridian"}, c.contents(ns))
}

func lint(_ *testing.T, c *cluster) {
	c.helm("default", "", "lint", "--strict", chart, "--set", "region=us-east,url=wss://call.example.org")
}

// lastReleasesChart returns a folder with the chart of the commit that testdata/release names.
func lastReleasesChart(t *testing.T) string {
	testneed.Programs(t, "git", "tar")
	commit, err := os.ReadFile("../../testdata/release/commit")
	require.NoError(t, err)
	dir := t.TempDir()
	archive := filepath.Join(dir, "chart.tar")
	if out, err := exec.Command("git", "archive", "-o", archive, strings.TrimSpace(string(commit)), chart).CombinedOutput(); err != nil {
		t.Skipf("needs commit %s: run the test in a clone, after 'git fetch --unshallow': %s", commit, out)
	}
	require.NoError(t, exec.Command("tar", "-xf", archive, "-C", dir).Run())
	return filepath.Join(dir, chart)
}

// pods waits until a namespace has this many pods.
func (c *cluster) pods(namespace string, n int) (pods []pod) {
	c.t.Helper()
	until(c.t, fmt.Sprintf("%s has %d pods", namespace, n), func() bool {
		pods = list[pod](c, at(namespace, "pods"))
		return len(pods) == n
	})
	return pods
}

func isEphemeral(p pod) bool {
	for _, v := range p.Spec.Containers[0].Env {
		if v.Name == "MERIDIAN_NODE_EPHEMERAL" {
			return v.Value == "true"
		}
	}
	return false
}

func uids(pods []pod) (out []string) {
	for _, p := range pods {
		out = append(out, p.Metadata.UID)
	}
	return out
}

// revision returns the name that the StatefulSet controller gives to the pods' present template.
func (c *cluster) revision(namespace string) string {
	var set statefulSet
	until(c.t, "the controller has seen the StatefulSet", func() bool {
		set = get[statefulSet](c, at(namespace, "apps/v1/statefulsets/calls"))
		return set.Status.ObservedGeneration == set.Metadata.Generation
	})
	return set.Status.UpdateRevision
}

// checkConfig runs 'meridian check-config' in a pod's container, with the arguments of its 'meridian serve'.
func (c *cluster) checkConfig(p pod) (string, error) {
	k := c.containerOf(p, testhosts.New(c.t).Host("pod", "eth0@pods 10.0.0.7/24"), "10.0.0.7")
	out, err := k.command(append([]string{"/meridian", "check-config"}, p.Spec.Containers[0].Args[1:]...)...).CombinedOutput()
	return string(out), err
}

// checkConfigs is a subtest, because it needs root.
func (c *cluster) checkConfigs(pods []pod) {
	c.t.Run("check-config", func(t *testing.T) {
		for _, p := range pods {
			out, err := c.in(t).checkConfig(p)
			require.NoError(t, err, "%s: %s", p.Metadata.Name, out)
			assert.NotContains(t, out, "permission denied") // only a warning for a port below 1024
			assert.NotContains(t, out, "matches no key")
			assert.Contains(t, out, "-"+p.Metadata.Name+" in ")
		}
	})
}

// uninstall removes the release, and waits until the namespace has only the chart's Secret and these objects.
func (c *cluster) uninstall(namespace string, stay ...string) {
	c.t.Helper()
	c.helm(namespace, "", "uninstall", "calls")
	stay = append(stay, "secrets/meridian")
	slices.Sort(stay)
	var left []string
	defer func() { assert.Equal(c.t, stay, left) }()
	until(c.t, "the release's objects are gone", func() bool {
		left = c.contents(namespace)
		return slices.Equal(stay, left)
	})
}

// contents returns the objects of all kinds in a namespace, without events and what Kubernetes puts into every namespace.
func (c *cluster) contents(namespace string) (names []string) {
	type group struct{ PreferredVersion struct{ GroupVersion string } }
	type resource struct {
		Name       string
		Namespaced bool
		Verbs      []string
	}
	paths := []string{"/api/v1"}
	for _, g := range get[struct{ Groups []group }](c, "/apis").Groups {
		paths = append(paths, "/apis/"+g.PreferredVersion.GroupVersion)
	}
	for _, path := range paths {
		for _, r := range get[struct{ Resources []resource }](c, path).Resources {
			if !r.Namespaced || !slices.Contains(r.Verbs, "list") || r.Name == "events" {
				continue
			}
			for _, o := range list[object](c, path+"/namespaces/"+namespace+"/"+r.Name) {
				if name := r.Name + "/" + o.Metadata.Name; name != "serviceaccounts/default" && name != "configmaps/kube-root-ca.crt" {
					names = append(names, name)
				}
			}
		}
	}
	slices.Sort(names)
	return names
}
