//go:build long

package helm

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	chart      = "./meridian"
	adminToken = "the-admin-token-of-the-secret"
)

// machine is where a program runs: an emulated host, or this machine.
type machine interface {
	Command(ctx context.Context, name string, args ...string) *exec.Cmd
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

type thisMachine struct{}

func (thisMachine) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, name, args...)
}

func (thisMachine) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// clientOn returns an HTTP client on a machine. It accepts any certificate, like the kubelet.
func clientOn(m machine) *http.Client {
	return &http.Client{Timeout: testneed.Patience, Transport: &http.Transport{
		DialContext: m.Dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, IdleConnTimeout: 5 * time.Second,
	}}
}

// cluster is the control plane of a Kubernetes cluster.
type cluster struct {
	t          *testing.T
	programs   string
	on         machine
	dir        string
	url        string
	token      string
	kubeconfig string
	http       *http.Client
	issuer     []byte // of the mesh
}

// startCluster runs etcd, the API server and the controllers on a machine, with the API server at the given address.
func startCluster(t *testing.T, on machine, address string) *cluster {
	c := &cluster{t: t, programs: os.Getenv("MERIDIAN_KUBERNETES"), on: on, dir: t.TempDir(), token: rand.Text(), http: clientOn(on)}
	if c.programs == "" {
		t.Skip("'make chart-check' runs this test: it needs the programs of Kubernetes")
	}
	ports := freePorts(t, 3)
	etcd, peers := "http://127.0.0.1:"+ports[0], "http://127.0.0.1:"+ports[1]
	c.url = "https://" + address + ":" + ports[2]
	c.kubeconfig = c.write("kubeconfig", fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: test,
		clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}],
		users: [{name: test, user: {token: %q}}], contexts: [{name: test, context: {cluster: test, user: test}}]}`, c.url, c.token))
	accounts, _ := newKey(t)
	der, err := x509.MarshalECPrivateKey(accounts)
	require.NoError(t, err)
	key := c.write("accounts.key", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))

	c.start(on, "etcd", "--data-dir", filepath.Join(c.dir, "etcd"), "--unsafe-no-fsync", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	until(t, "etcd is ready", func() bool { return status(c.http, etcd+"/health") == http.StatusOK })
	c.start(on, "kube-apiserver", "--etcd-servers", etcd, "--bind-address", address, "--advertise-address", address, "--secure-port", ports[2],
		"--endpoint-reconciler-type", "none", "--cert-dir", c.dir, "--service-cluster-ip-range", "10.96.0.0/16",
		"--token-auth-file", c.write("tokens", []byte(c.token+",admin,admin,system:masters\n")), "--authorization-mode", "RBAC",
		"--service-account-key-file", key, "--service-account-signing-key-file", key, "--service-account-issuer", c.url,
		"--disable-admission-plugins", "TaintNodesByCondition") // no kubelet reports on the machines
	until(t, "the API server is ready", func() bool { return c.request("GET", "/readyz", nil, nil) == nil })
	c.start(on, "kube-controller-manager", "--kubeconfig", c.kubeconfig, "--leader-elect=false", "--secure-port", "0", "--kube-api-qps", "200",
		"--controllers", "*,-node-lifecycle-controller", "--pvclaimbinder-sync-period", "1s", "--flex-volume-plugin-dir", c.dir)

	ca, issuer := filepath.Join(c.dir, "ca"), filepath.Join(c.dir, "issuer.pem")
	for _, args := range [][]string{{"ca", "init", "--dir", ca}, {"ca", "issuer", "--dir", ca, "--out", issuer}} {
		out, err := on.Command(t.Context(), testneed.Meridian(t), args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	c.issuer, err = os.ReadFile(issuer)
	require.NoError(t, err)
	return c
}

// in returns the cluster for a subtest.
func (c cluster) in(t *testing.T) *cluster {
	c.t = t
	return &c
}

func freePorts(t *testing.T, n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

func newKey(t *testing.T) (key *ecdsa.PrivateKey, asPEM []byte) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// newCertificate returns the files of a Secret of type kubernetes.io/tls. The certificate signs itself.
func newCertificate(t *testing.T, names ...string) map[string]string {
	key, keyPEM := newKey(t)
	template := &x509.Certificate{DNSNames: names, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	return map[string]string{"tls.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), "tls.key": string(keyPEM)}
}

func (c *cluster) write(name string, text []byte) string {
	name = filepath.Join(c.dir, name)
	require.NoError(c.t, os.WriteFile(name, text, 0o600))
	return name
}

// start runs a program of Kubernetes until the test ends.
func (c *cluster) start(on machine, program string, args ...string) {
	background(c.t, program, on.Command(c.t.Context(), filepath.Join(c.programs, program), args...))
}

// background starts a command that ends with the test's context, and returns a channel that is closed when it has ended. A failed test prints the
// end of its output.
func background(t *testing.T, name string, cmd *exec.Cmd) <-chan struct{} {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	child, err := osprocess.Start(name, cmd, nil)
	require.NoError(t, err)
	t.Cleanup(func() {
		<-child.Done()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s (%s):\n%s", name, cmd.ProcessState, text[max(0, len(text)-3000):])
		}
	})
	return child.Done()
}

// until waits for a condition, which it evaluates on the test's goroutine.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testneed.Patience); !holds(); time.Sleep(250 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "waited in vain until %s", what)
	}
}

// status returns the status of a GET, or 0 if no answer comes soon.
func status(client *http.Client, url string) int {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	res, _ := apiclient.Client{HTTP: client, Header: http.Header{"Connection": {"close"}}}.Do(ctx, "GET", url, nil)
	return res.Status
}

// request calls the API server. It may be called on any goroutine.
func (c *cluster) request(method, path string, body, into any) error {
	client := apiclient.Client{HTTP: c.http, Base: c.url, Token: c.token}
	if method == "PATCH" {
		client.Header = http.Header{"Content-Type": {"application/merge-patch+json"}}
	}
	return client.Call(context.Background(), method, path, body, into)
}

// fields is an object for the API server, or a part of one.
type fields = map[string]any

func (c *cluster) send(method, path string, body fields) {
	c.t.Helper()
	require.NoError(c.t, c.request(method, path, body, nil))
}

// at returns the path of objects in a namespace, or in all if that is empty. The group is that of the core API unless what begins with another.
func at(namespace, what string) string {
	group := "/api/v1/"
	if before, after, ok := strings.Cut(what, "/v1/"); ok {
		group, what = "/apis/"+before+"/v1/", after
	}
	if namespace == "" {
		return group + what
	}
	return group + "namespaces/" + namespace + "/" + what
}

func get[T any](c *cluster, path string) (object T) {
	c.t.Helper()
	require.NoError(c.t, c.request("GET", path, nil, &object))
	return object
}

func list[T any](c *cluster, path string) []T {
	c.t.Helper()
	return get[struct{ Items []T }](c, path).Items
}

// namespace creates a namespace that enforces a level of Pod Security, with the Secret that the chart needs.
func (c *cluster) namespace(name, level string) string {
	c.send("POST", at("", "namespaces"), fields{"metadata": fields{"name": name, "labels": fields{"pod-security.kubernetes.io/enforce": level}}})
	c.secret(name, "meridian", map[string]string{
		"keys.yaml": testhosts.Key + ": " + testhosts.Secret, "issuer.pem": string(c.issuer), "admin-token": adminToken,
	})
	return name
}

func (c *cluster) secret(namespace, name string, files map[string]string) {
	c.send("POST", at(namespace, "secrets"), fields{"metadata": fields{"name": name}, "stringData": files})
}

// tryHelm runs helm in a namespace, with values in YAML unless these are empty.
func (c *cluster) tryHelm(namespace, values string, args ...string) (string, error) {
	args = append(args, "--namespace", namespace)
	if values != "" {
		args = append(args, "--values", "-")
	}
	cmd := c.on.Command(c.t.Context(), filepath.Join(c.programs, "helm"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "KUBECONFIG=" + c.kubeconfig}
	cmd.Stdin = strings.NewReader(values)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *cluster) helm(namespace, values string, args ...string) string {
	c.t.Helper()
	out, err := c.tryHelm(namespace, values, args...)
	require.NoError(c.t, err, "helm %s: %s", strings.Join(args, " "), out)
	require.NotContains(c.t, out, "unknown field") // the API server only warns of some
	return out
}
