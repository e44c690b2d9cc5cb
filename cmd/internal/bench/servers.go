package bench

import (
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// meridianServers writes the configurations of one mesh into dir. The nodes find each other as in any mesh.
func meridianServers(dir string, nodes ...*devmesh.Node) ([]stage.Server, error) {
	ca, err := devmesh.LoadCA(dir)
	if err != nil {
		return nil, err
	}
	var servers []stage.Server
	for _, n := range nodes {
		config, err := devmesh.WriteNode(dir, ca, n, nodes, nil, "warn")
		if err != nil {
			return nil, err
		}
		servers = append(servers, stage.Server{Name: "meridian", Command: []string{cli.Executable(), "serve", "--config", config}, Port: n.Port, Ready: "/readyz"})
	}
	return servers, nil
}

// peerServer writes the configuration of a LiveKit server into dir. pauses allows it to pause video for lack of bandwidth.
func peerServer(dir, name, program, address string, pauses bool) (s stage.Server, err error) {
	return peerServerWith(dir, name, program, peerConfig(address, pauses))
}

func peerConfig(address string, pauses bool) map[string]any {
	return map[string]any{
		"port": devmesh.BasePort, "keys": map[string]string{devmesh.Key: devmesh.Secret}, "logging": map[string]any{"level": "error"},
		"rtc": map[string]any{
			"tcp_port": devmesh.BasePort + 1, "udp_port": devmesh.BasePort + 2, "use_external_ip": false, "node_ip": address,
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
	return stage.Server{Name: name, Command: []string{program, "--config", config}, Port: devmesh.BasePort, Ready: "/"}, os.WriteFile(config, text, 0o600)
}
