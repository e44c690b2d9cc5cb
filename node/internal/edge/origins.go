package edge

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

const (
	maxViewOrigins = 100
	originsMaxAge  = time.Second // Anybody may read the metrics, so a summary is not made more often.
	unknownCountry = "unknown"
)

// OriginsDeps has what NewOrigins builds on.
type OriginsDeps struct {
	Rooms   *localroom.Registry
	Geo     *geo.File
	Chooser *nearest.Chooser
	Edges   *Selector
}

// Origins sums up where this node's clients come from, for the console and for metrics. The summary is made
// on demand, and contains no address.
type Origins struct {
	cfg  Config
	deps OriginsDeps

	mu      sync.Mutex
	at      time.Time     // guarded by mu
	summary originSummary // guarded by mu; never changed once it is made
}

// NewOrigins creates the summary's cache, and registers its metrics.
func NewOrigins(cfg Config, deps OriginsDeps, reg prometheus.Registerer) *Origins {
	o := &Origins{cfg: cfg, deps: deps}
	reg.MustRegister(newOriginMetrics(o.current))
	return o
}

// View returns the summary for the console.
func (o *Origins) View() api.Origins { return o.current().view }

// Countries returns the number of clients from each known country.
func (o *Origins) Countries() map[string]int {
	clients := map[string]int{}
	for country, group := range o.current().countries {
		if country != unknownCountry {
			clients[country] = group.Clients
		}
	}
	return clients
}

type originSummary struct {
	view      api.Origins
	countries map[string]api.ClientGroup // always has unknownCountry
}

// placedClient is a client with what is known of its place.
type placedClient struct {
	place geo.Place
	known bool
	rule  *nearest.Rule
	rtt   time.Duration // 0 if unknown
}

func (o *Origins) current() originSummary {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if now.Sub(o.at) < originsMaxAge {
		return o.summary
	}
	paths, edges := o.deps.Rooms.ClientPaths(), o.deps.Edges.Candidates()
	clients := make([]placedClient, len(paths))
	for i, path := range paths {
		p := o.deps.Chooser.Plan(now, nearest.Request{Client: nearest.Host(path.Addr)}, edges)
		clients[i] = placedClient{place: p.Query.Place, known: p.Query.Known, rule: p.Rule, rtt: path.RTT}
	}
	o.at, o.summary = now, summarizeOrigins(o.cfg.Place, clients)
	if o.deps.Geo.Database().Embedded() &&
		slices.ContainsFunc(clients, func(c placedClient) bool { return c.place.City != "" }) {
		o.summary.view.Attribution = geo.Attribution
	}
	return o.summary
}

// summarizeOrigins groups the clients of a node at here. The clients of one country or rule within a cell of one degree
// have one origin.
func summarizeOrigins(here geo.Place, clients []placedClient) originSummary {
	cells, countries := map[api.Origin][]placedClient{}, map[string][]placedClient{unknownCountry: nil}
	for _, c := range clients {
		var cell api.Origin
		if c.known {
			cell = api.Origin{
				Known: true, Country: countryCode(c.place.Country), Latitude: math.Round(c.place.Latitude),
				Longitude: math.Round(c.place.Longitude),
			}
		}
		if c.rule != nil {
			cell.ByRule, cell.Rule = true, c.rule.Name
		}
		country := cmp.Or(cell.Country, unknownCountry)
		cells[cell], countries[country] = append(cells[cell], c), append(countries[country], c)
	}
	s := originSummary{countries: make(map[string]api.ClientGroup, len(countries))}
	for country, group := range countries {
		s.countries[country] = measureGroup(here, group)
	}
	list := make([]api.Origin, 0, len(cells))
	for o, group := range cells {
		o.City, o.ClientGroup = commonestCity(group), measureGroup(here, group)
		list = append(list, o)
	}
	slices.SortFunc(list, func(a, b api.Origin) int {
		return cmp.Or(cmp.Compare(b.Clients, a.Clients), cmp.Compare(b.RTTMs, a.RTTMs), cmp.Compare(a.Latitude, b.Latitude),
			cmp.Compare(a.Longitude, b.Longitude))
	})
	s.view.Places = slices.Clone(list[:min(len(list), maxViewOrigins)])
	for _, o := range list[len(s.view.Places):] {
		s.view.ClientsLeftOut += o.Clients
	}
	return s
}

// countryCode returns the empty string for anything but two capital letters. That bounds the values of a label,
// whatever the database contains.
func countryCode(s string) string {
	if len(s) != 2 || min(s[0], s[1]) < 'A' || max(s[0], s[1]) > 'Z' {
		return ""
	}
	return s
}

// measureGroup takes medians, so that one client that delays its answers does not decide for a group.
func measureGroup(here geo.Place, group []placedClient) api.ClientGroup {
	var rtts, distances []float64
	for _, c := range group {
		if c.rtt > 0 {
			rtts = append(rtts, float64(c.rtt.Microseconds())/1000)
		}
		if c.known && (c.rule == nil || c.rule.Place != nil) { // A rule with a region does not say where its clients are.
			distances = append(distances, geo.Distance(here, c.place))
		}
	}
	g := api.ClientGroup{Clients: len(group), Measured: len(rtts)}
	if len(rtts) > 0 {
		g.RTTMs = stats.Median(rtts)
	}
	if len(distances) > 0 {
		km := math.Round(stats.Median(distances))
		g.DistanceKM = &km
	}
	return g
}

func commonestCity(group []placedClient) string {
	counts := map[string]int{"": 0}
	for _, c := range group {
		if c.place.City != "" {
			counts[c.place.City]++
		}
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(counts)), func(a, b string) int {
		return cmp.Compare(counts[a], counts[b])
	})
}

// originMetrics has three series for each country that has clients now. A histogram for each would have five times as
// many, and keep them for ever.
type originMetrics struct {
	summary                func() originSummary
	clients, rtt, distance *prometheus.Desc
}

func newOriginMetrics(summary func() originSummary) originMetrics {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("meridian_edge_"+name, help, []string{"country"}, nil)
	}
	return originMetrics{
		summary: summary,
		clients: desc("clients", "Clients with a media connection to this node, by the country of their address."),
		rtt: desc("country_rtt_seconds",
			"Median RTT between this node and its connected clients from a country; 0 if none is measured."),
		distance: desc("country_distance_meters",
			"Median distance between this node and its connected clients from a country; 0 if none is geolocated."),
	}
}

// Describe implements prometheus.Collector.
func (m originMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- m.clients
	to <- m.rtt
	to <- m.distance
}

// Collect implements prometheus.Collector.
func (m originMetrics) Collect(to chan<- prometheus.Metric) {
	for country, g := range m.summary().countries {
		var metres float64
		if g.DistanceKM != nil {
			metres = *g.DistanceKM * 1000
		}
		to <- prometheus.MustNewConstMetric(m.clients, prometheus.GaugeValue, float64(g.Clients), country)
		to <- prometheus.MustNewConstMetric(m.rtt, prometheus.GaugeValue, g.RTTMs/1000, country)
		to <- prometheus.MustNewConstMetric(m.distance, prometheus.GaugeValue, metres, country)
	}
}
