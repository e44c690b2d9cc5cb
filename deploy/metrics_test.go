package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// start runs a program on a host until the test ends.
func start(t *testing.T, host *testhosts.Host, name string, args ...string) {
	t.Helper()
	cmd := host.Command(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir()) // a killed program leaves its files behind
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	child, err := osprocess.Start(name, cmd, nil)
	require.NoError(t, err)
	t.Cleanup(func() {
		host.Kill()
		<-child.Done()
		if t.Failed() {
			t.Logf("%s:\n%s", name, out.String())
		}
	})
}

type rules struct {
	Groups []struct {
		Rules []struct {
			Record, Alert, Expr string
			Annotations         map[string]string
		}
	}
}

func readRules(t *testing.T) (r rules) {
	text, err := os.ReadFile("prometheus/meridian.rules.yml")
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &r))
	return r
}

// comparison matches the end of an alert's expression. With "bool" the expression is 0 or 1, instead of having no value.
var comparison = regexp.MustCompile(` (==|!=|>=|<=|>|<) ([0-9.]+)\s*$`)

// Every alert has a runbook page, and an expression that has a value without a problem.
func TestAlertsHaveRunbooks(t *testing.T) {
	alerts := 0
	for _, g := range readRules(t).Groups {
		for _, r := range g.Rules {
			if r.Alert == "" {
				continue
			}
			alerts++
			require.Regexp(t, comparison, r.Expr, r.Alert)
			page, err := os.ReadFile(filepath.Join("..", r.Annotations["runbook"]))
			require.NoError(t, err, r.Alert)
			require.Contains(t, string(page), "("+r.Alert+")")
			for _, part := range []string{"**Symptom**", "**Meaning**", "**First look**", "**Then**"} {
				require.Contains(t, string(page), part, r.Alert)
			}
		}
	}
	require.NotZero(t, alerts)
}

// queries returns all expressions of the dashboards and rules, by where they are.
func queries(t *testing.T) map[string]string {
	out := map[string]string{}
	files, err := filepath.Glob("grafana/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var board struct {
			Panels []struct {
				Title   string
				Targets []struct{ Expr, RefID string }
			}
		}
		require.NoError(t, json.Unmarshal(text, &board))
		for _, p := range board.Panels {
			for _, target := range p.Targets {
				expr := strings.NewReplacer("$node", ".*", "$__rate_interval", "1m").Replace(target.Expr)
				out[fmt.Sprintf("%s: %s %s", file, p.Title, target.RefID)] = expr
			}
		}
	}
	for _, g := range readRules(t).Groups {
		for _, r := range g.Rules {
			out["rule "+r.Record+r.Alert] = comparison.ReplaceAllString(r.Expr, " $1 bool $2")
		}
	}
	return out
}

// clientCertificate matches metrics of nodes with a certificate for clients.
var clientCertificate = regexp.MustCompile(`meridian_client_certificate_\w+`)

// The mesh of TestMetricsExist has no TLS, so the metrics of that certificate are compared with the code.
func TestMetricsOfTheClientCertificateExist(t *testing.T) {
	code, err := os.ReadFile("../node/certificate/metrics.go")
	require.NoError(t, err)
	asked := 0
	for where, expr := range queries(t) {
		for _, name := range clientCertificate.FindAllString(expr, -1) {
			asked++
			require.Contains(t, string(code), strconv.Quote(name), where)
		}
	}
	require.NotZero(t, asked)
}

const prometheus = "127.0.0.1:9090" // on the host of TestMetricsExist

// Every panel and every rule has a value in a mesh with a call. An unknown metric or label has none.
func TestMetricsExist(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "prometheus", "promtool")
	host := testhosts.New(t).Host("mesh", "eth0@lan 10.1.0.10/24") // all its ports are free
	client := &http.Client{Timeout: testneed.Patience, Transport: &http.Transport{DialContext: host.Dial}}
	defer client.CloseIdleConnections()
	binary := testneed.Meridian(t)
	all := queries(t)
	maps.DeleteFunc(all, func(_, expr string) bool { return clientCertificate.MatchString(expr) })
	start(t, host, binary, "dev", "--regions", "us-east,eu-west", "--port", "7880", "--log", "warn")
	nodes := []string{"127.0.0.1:7880", "127.0.0.1:7890"}
	for _, n := range nodes {
		require.Eventually(t, func() bool { return get(t, client, "http://"+n+"/readyz", nil) == nil }, testneed.Patience, 100*time.Millisecond)
	}

	dir := t.TempDir()
	text, err := os.ReadFile("prometheus/prometheus.yml")
	require.NoError(t, err)
	config := strings.NewReplacer("15s", "1s", "scheme: https", "scheme: http").Replace(string(text))
	config = regexp.MustCompile(`targets: \[.*\]`).ReplaceAllString(config, "targets: ["+strings.Join(nodes, ", ")+"]")
	require.NotContains(t, config, "example.org")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "admin-token"), []byte("not needed by meridian dev"), 0o600))
	ruleText, err := os.ReadFile("prometheus/meridian.rules.yml")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meridian.rules.yml"), ruleText, 0o600))
	out, err := exec.Command("promtool", "check", "config", filepath.Join(dir, "prometheus.yml")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	start(t, host, "prometheus", "--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+prometheus)
	start(t, host, binary, "bench", "load", "--url", "ws://"+nodes[0], "--url", "ws://"+nodes[1], "--key", "devkey", "--secret", devSecret(t, binary),
		"--publishers", "2", "--subscribers", "4", "--media", "both", "--rate", "300k", "--duration", "10m", "--patience", testneed.Patience.String())

	missing := all
	deadline := time.Now().Add(testneed.Patience)
	for len(missing) > 0 && time.Now().Before(deadline) {
		time.Sleep(time.Second)
		left := map[string]string{}
		for where, expr := range missing {
			if answer, err := ask(t, client, expr); err != nil || !answer {
				left[where] = expr
				if err != nil && !strings.Contains(err.Error(), "refused") && !strings.Contains(err.Error(), "503") {
					t.Fatalf("%s: %v", where, err)
				}
			}
		}
		missing = left
	}
	for where, expr := range missing {
		t.Errorf("%s: a running mesh gives no value for\n\t%s", where, expr)
	}
	t.Logf("%d expressions have values", len(all)-len(missing))
}

// devSecret returns the secret that the help of 'meridian dev' shows.
func devSecret(t *testing.T, binary string) string {
	out, err := exec.Command(binary, "dev", "--help").CombinedOutput()
	require.NoError(t, err)
	m := regexp.MustCompile(`secret "([^"]+)"`).FindSubmatch(out)
	require.NotNil(t, m)
	return string(m[1])
}

// ask reports whether an expression has a numeric value.
func ask(t *testing.T, client *http.Client, expr string) (bool, error) {
	var body struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	if err := get(t, client, "http://"+prometheus+"/api/v1/query?query="+url.QueryEscape(expr), &body); err != nil {
		return false, err
	}
	for _, r := range body.Data.Result {
		if v, err := strconv.ParseFloat(fmt.Sprint(r.Value[1]), 64); err == nil && !math.IsNaN(v) {
			return true, nil
		}
	}
	return false, nil
}

func get(t *testing.T, client *http.Client, address string, into any) error {
	res, err := apiclient.Client{HTTP: client}.Do(t.Context(), http.MethodGet, address, nil)
	if err == nil && res.Status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", res.Status, res.Body)
	}
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(res.Body, into)
}
