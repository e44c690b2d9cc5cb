package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// metricsPage serves /metrics to whoever may read the status. The machine and its private networks need no token, but
// then lack the series that name a project besides the default one.
func (a *API) metricsPage() http.HandlerFunc {
	options := promhttp.HandlerOpts{MaxRequestsInFlight: 4, ErrorHandling: promhttp.ContinueOnError}
	whole := promhttp.HandlerFor(a.deps.Gatherer, options)
	public := promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := a.deps.Gatherer.Gather()
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
			f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool { return slices.ContainsFunc(m.GetLabel(), namesProject) })
			return len(f.Metric) == 0
		}), err
	}), options)
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case a.MayReadStatus(r):
			whole.ServeHTTP(w, r)
		case a.cfg.fromInside(r):
			public.ServeHTTP(w, r)
		default:
			httpapi.JSON.Write(w, a.errStranger())
		}
	}
}

// namesProject reports whether a label has a project besides the default one, an API key of it, or a receiver of its webhooks: shop/shop.example.org.
func namesProject(label *dto.LabelPair) bool {
	switch label.GetName() {
	case "project":
		return label.GetValue() != mesh.DefaultProject.String()
	case "receiver":
		return strings.Contains(label.GetValue(), "/")
	}
	return token.ProjectOf(label.GetValue()) != mesh.DefaultProject
}
