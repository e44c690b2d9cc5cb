package main

import (
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// meridianServers writes the configurations of one mesh into dir. The nodes find each other as in any mesh.
func meridianServers(dir string, nodes ...*devNode) ([]stage.Server, error) {
	ca, err := devCA(dir)
	if err != nil {
		return nil, err
	}
	var servers []stage.Server
	for _, n := range nodes {
		config, err := writeDevNode(dir, ca, n, nodes, nil, "warn")
		if err != nil {
			return nil, err
		}
		servers = append(servers, stage.Server{Name: "meridian", Command: []string{executable(), "serve", "--config", config}, Port: n.port, Ready: "/readyz"})
	}
	return servers, nil
}

// peerServer writes the configuration of a LiveKit server into dir. pauses allows it to pause video for lack of bandwidth.
func peerServer(dir, name, program, address string, pauses bool) (s stage.Server, err error) {
	return peerServerWith(dir, name, program, peerConfig(address, pauses))
}

func peerConfig(address string, pauses bool) map[string]any {
	return map[string]any{
		"port": devBasePort, "keys": map[string]string{devKey: devSecret}, "logging": map[string]any{"level": "error"},
		"rtc": map[string]any{
			"tcp_port": devBasePort + 1, "udp_port": devBasePort + 2, "use_external_ip": false, "node_ip": address,
			"congestion_control": map[string]bool{"enabled": true, "allow_pause": pauses},
		},
	}
}

func peerServerWith(dir, name, program string, settings map[string]any) (s stage.Server, err error) {
	if program, err = filepath.Abs(program); err != nil {
		return s, err
	}
	text, err := yaml.Marshal(settings)
	if err != nil {
		return s, err
	}
	config := filepath.Join(dir, strings.ReplaceAll(name, " ", "-")+".yaml")
	return stage.Server{Name: name, Command: []string{program, "--config", config}, Port: devBasePort, Ready: "/"}, os.WriteFile(config, text, 0o600)
}
