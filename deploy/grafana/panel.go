package main

import "maps"

const boardWidth = 24 // columns of Grafana's grid

type board struct {
	file, title, about string
	panels             []panel
}

// panel is a panel of a board.
type panel struct {
	kind          string
	title, about  string
	unit          string // unit name in Grafana: s, bps, percentunit, short, …
	width, height int
	queries       []query
	extra         map[string]any // further fields of the panel's JSON
}

type query struct{ legend, expr string }

var datasource = map[string]any{"type": "prometheus", "uid": "${datasource}"}

func graph(title, unit, about string, queries ...query) panel {
	return panel{kind: "timeseries", title: title, about: about, unit: unit, width: 8, height: 8, queries: queries}
}

func number(title, about, expr string) panel {
	return panel{kind: "stat", title: title, about: about, unit: "short", width: 4, height: 4, queries: []query{{"", expr}}}
}

func text(width int, markdown string) panel {
	return panel{kind: "text", width: width, height: 6, extra: map[string]any{"options": map[string]any{"mode": "markdown", "content": markdown}}}
}

// byNode replaces the instance label by the node's name, and selects the chosen nodes.
func byNode(legend, expr string) query {
	return query{legend, "(" + expr + `) * on (instance) group_left (node) meridian_node_info{node=~"$node"}`}
}

// rate returns the increase per second of a counter, for each instance and the given labels.
func rate(metric, by string) string {
	if by != "" {
		by = ", " + by
	}
	return "sum by (instance" + by + ") (rate(" + metric + "[$__rate_interval]))"
}

// quantile returns a quantile of a histogram over the time of one point in Grafana; 0 without observations.
func quantile(q, metric string) string {
	return "histogram_quantile(" + q + ", sum by (instance, le) (rate(" + metric + "_bucket[$__rate_interval]))) >= 0 or 0 * sum by (instance) (" + metric + "_count)"
}

// meanScore returns the mean opinion score of calls by region or network, and by who measured it.
func meanScore(by string) query {
	sum := func(part string) string {
		return "sum by (" + by + ", measured_by) (" + rate("meridian_calls_mos_"+part, "network, measured_by") + ` * on (instance) group_left (region) meridian_node_info{node=~"$node"})`
	}
	return query{"{{" + by + "}}, by {{measured_by}}", sum("sum") + " / clamp_min(" + sum("count") + ", 1e-9)"}
}

// ofNodes adds the name and the region of its node to each series, and selects the chosen nodes.
func ofNodes(expr string) string {
	return "(" + expr + `) * on (instance) group_left (node, region) meridian_node_info{node=~"$node"}`
}

// byCountryAndNode returns a metric for each country that has clients at a node.
func byCountryAndNode(metric string) query {
	return query{"", "max by (country, node) (" + ofNodes(metric+" and meridian_edge_clients > 0") + ")"}
}

// rttByCountry is the mean of the nodes' medians, weighted by their clients. A node without a measurement does not count.
var rttByCountry = "sum by (country) (" + ofNodes("meridian_edge_clients * (meridian_edge_country_rtt_seconds > 0)") + ") / " +
	"sum by (country) (" + ofNodes("meridian_edge_clients and meridian_edge_country_rtt_seconds > 0") + ")"

func rttByRegion(q string) query {
	return query{"{{region}}", "histogram_quantile(" + q + ", sum by (region, le) (" + ofNodes(rate("meridian_edge_rtt_seconds_bucket", "le")) + ")) >= 0"}
}

// clientColumns names the results of three queries: clients, their RTT and their distance. The colours are those of the console.
var clientColumns = map[string]any{
	"defaults": map[string]any{"thresholds": map[string]any{"mode": "absolute", "steps": []any{
		map[string]any{"color": "green", "value": nil}, map[string]any{"color": "yellow", "value": 0.05}, map[string]any{"color": "red", "value": 0.15},
	}}},
	"overrides": []any{column("Value #A", "Clients", "short"), column("Value #B", "RTT", "s"), column("Value #C", "Distance", "lengthm")},
}

func column(field, name, unit string) map[string]any {
	return map[string]any{
		"matcher":    map[string]any{"id": "byName", "options": field},
		"properties": []any{map[string]any{"id": "displayName", "value": name}, map[string]any{"id": "unit", "value": unit}},
	}
}

func (p panel) model(id, x, y int) map[string]any {
	targets := []any{}
	for i, q := range p.queries {
		t := map[string]any{"refId": string(rune('A' + i)), "datasource": datasource, "expr": q.expr, "legendFormat": q.legend}
		if p.kind != "timeseries" {
			t["instant"] = true
		}
		if p.kind == "table" || p.kind == "geomap" {
			t["format"] = "table"
		}
		targets = append(targets, t)
	}
	m := map[string]any{
		"id": id, "type": p.kind, "title": p.title, "description": p.about, "datasource": datasource, "targets": targets,
		"gridPos":     map[string]int{"x": x, "y": y, "w": p.width, "h": p.height},
		"fieldConfig": map[string]any{"defaults": map[string]any{"unit": p.unit}, "overrides": []any{}},
	}
	if p.kind == "timeseries" {
		m["fieldConfig"] = map[string]any{
			"defaults": map[string]any{"unit": p.unit, "min": 0, "custom": map[string]any{"fillOpacity": 8, "showPoints": "never"}}, "overrides": []any{},
		}
		m["options"] = map[string]any{"tooltip": map[string]any{"mode": "multi", "sort": "desc"}, "legend": map[string]any{"displayMode": "list", "placement": "bottom"}}
	}
	maps.Copy(m, p.extra)
	return m
}
