package main

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/reference"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// metric is a family of series.
type metric struct {
	name, kind, help string
	labels           map[string][]string // with their sorted values; none for openLabels
}

// openLabels are the labels whose values depend on the mesh.
var openLabels = []string{"alpn", "country", "door", "key", "node", "peer", "project", "receiver", "region", "service", "version", "zone"}

// allMetrics returns the metrics of a node that has every optional part, sorted by name. Some metrics have a type only once there is a link, so
// a second node joins.
func allMetrics(t *testing.T) (all []metric) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	ca := testnode.NewCA(t)
	cert, key, err := ca.Issue("clients", cli.Day)
	require.NoError(t, err)
	first := newNode(t, ca, "us-east", func(cfg *node.Config) {
		cfg.HTTP.TLS = node.TLSConfig{Mode: node.TLSFiles, Read: func() ([]byte, []byte, error) { return cert, key, nil }}
		cfg.DNS = node.DNSConfig{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Zone: "call.example.org"}
		cfg.Webhooks, cfg.Projects.SealKey = []node.Webhook{{URL: receiver.URL}}, testSealKey
	})

	// The first sight of a family counts. Before the node runs, that has exactly the values of labels that it registers in advance.
	families := map[string]*dto.MetricFamily{}
	gather := func(t require.TestingT) {
		gathered, err := first.Registry.Gather()
		require.NoError(t, err)
		for _, f := range gathered {
			if families[f.GetName()] == nil {
				families[f.GetName()] = f
			}
		}
	}
	gather(t)
	first.Start(t)
	second := newNode(t, ca, "eu-west", func(cfg *node.Config) {
		cfg.Mesh.Bootstrap, cfg.Mesh.Seeds = false, []string{first.Config.Mesh.Listen.String()}
		cfg.HTTP.AdminToken, cfg.Projects.SealKey = accessAdminToken, testSealKey
	})
	second.Start(t)
	setAllLimits(t, second)
	registered := registeredNames(first.Registry)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		if gather(t); len(families["meridian_project_limit"].GetMetric()) < 5 { // The node is still adding their series.
			delete(families, "meridian_project_limit")
			delete(families, "meridian_project_refusals_total")
		} else if len(families["meridian_project_refusals_total"].GetMetric()) < 4 {
			delete(families, "meridian_project_refusals_total")
		}
		assert.ElementsMatch(t, registered, slices.Collect(maps.Keys(families)), "a registered metric has no series in an idle mesh")
	}, onlyAHang, 20*time.Millisecond)

	for _, name := range slices.Sorted(maps.Keys(families)) {
		f := families[name]
		m := metric{name: name, kind: strings.ToLower(f.GetType().String()), help: f.GetHelp(), labels: map[string][]string{}}
		for _, series := range f.GetMetric() {
			for _, l := range series.GetLabel() {
				values := m.labels[l.GetName()]
				if !slices.Contains(openLabels, l.GetName()) || f.GetName() == "meridian_calls_pushes_total" { // Its services are push services.
					values = append(values, l.GetValue())
				}
				slices.Sort(values)
				m.labels[l.GetName()] = slices.Compact(values)
			}
		}
		all = append(all, m)
	}
	return all
}

// setAllLimits gives the default project every limit, because only a limit that is set has series.
func setAllLimits(t *testing.T, s *testnode.Node) {
	p := &routeProbe{t: t, base: "http://" + s.Config.HTTP.Listen.String(), client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		response, text := p.sendWith(accessAdminToken, http.MethodPatch, "/v1/projects/default", "application/json",
			`{"limits":{"participants":9,"rooms":9,"recordings":9,"requests":9,"mbit":9}}`)
		assert.Equal(t, http.StatusOK, response.StatusCode, text)
	}, onlyAHang, 100*time.Millisecond)
}

// descName finds the name in a prometheus.Desc, which has no method for it.
var descName = regexp.MustCompile(`fqName: "(\w+)"`)

// registeredNames returns the names of all metrics, also of those without a series.
func registeredNames(reg *prometheus.Registry) (names []string) {
	descs := make(chan *prometheus.Desc)
	go func() {
		reg.Describe(descs)
		close(descs)
	}()
	for d := range descs {
		names = append(names, descName.FindStringSubmatch(d.String())[1])
	}
	return names
}

func TestReleaseMetrics(t *testing.T) {
	var facts []string
	for _, m := range allMetrics(t) {
		facts = append(facts, m.name+" "+m.kind)
		for label, values := range m.labels {
			facts = append(facts, fmt.Sprintf("%s{%s}", m.name, label))
			for _, value := range values {
				facts = append(facts, fmt.Sprintf("%s{%s=%q}", m.name, label, value))
			}
		}
	}
	require.NoError(t, reference.CheckListing(releaseListing("metrics"), facts))
}

// mostValues is the number of values of a label that still fit into a cell.
const mostValues = 20

func TestReferenceMetrics(t *testing.T) {
	rows := map[string][][]string{} // by the word after "meridian_"
	for _, m := range allMetrics(t) {
		assert.NotEmpty(t, m.help, "%s has no description", m.name)
		var labels []string
		for _, label := range slices.Sorted(maps.Keys(m.labels)) {
			text := reference.Code(label)
			if values := m.labels[label]; len(values) > mostValues {
				text += fmt.Sprintf(": %d values", len(values))
			} else if len(values) > 0 {
				text += ": " + strings.Join(values, ", ")
			}
			labels = append(labels, text)
		}
		part := strings.Split(m.name, "_")[1]
		rows[part] = append(rows[part], []string{reference.Code(m.name), m.kind, strings.Join(labels, "<br>"), reference.Plain(m.help)})
	}
	page := referencePage(t, "metrics")
	for part, rows := range rows {
		page.Fill(part, reference.Table([]string{"Metric", "Type", "Labels", "Meaning"}, rows))
	}
	var open [][]string
	for _, label := range openLabels {
		open = append(open, []string{reference.Code(label)})
	}
	page.Explain("labels", []string{"Label", "Values"}, open)
	require.NoError(t, page.Check())
}
