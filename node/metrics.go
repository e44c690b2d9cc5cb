package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/load"
)

// registerMetrics returns the one metric that is not read from the node's state.
func registerMetrics(
	cfg *Config, meter *load.Meter, draining *drain.State, reg prometheus.Registerer,
) (reachable *prometheus.GaugeVec) {
	gauge := func(name, help string, f func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "meridian_node_" + name, Help: help}, f))
	}
	gauge("cpu_ratio", "CPU utilisation of the node over all cores in the last seconds, 0 to 1, as published by gossip.", func() float64 {
		return meter.CPU()
	})
	gauge("latitude_degrees", "Latitude of the node.", func() float64 { return cfg.Latitude })
	gauge("longitude_degrees", "Longitude of the node.", func() float64 { return cfg.Longitude })
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_node_info", Help: "Always 1. Its labels identify the node, so that a query can add them to other metrics.",
		ConstLabels: prometheus.Labels{
			"node": string(cfg.ID), "region": string(cfg.Region), "zone": cfg.Zone,
			"version": cfg.Version,
		},
	}, func() float64 { return 1 }))
	gauge("draining", "1 while the node takes no new participants.", func() float64 {
		if draining.Active() {
			return 1
		}
		return 0
	})
	reachable = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "meridian_node_client_door_open", Help: "Client reachability by transport (label door: HTTP, UDP or TCP): 0 if another node's probe failed, else 1.",
	}, []string{"door"})
	reg.MustRegister(reachable)
	return reachable
}
