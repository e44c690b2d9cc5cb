package main

import (
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// chaosDrain shortens trials: a stopping node waits for its deadline if the load balancer has still sent it a client.
const chaosDrain = 8 * time.Second

// chaosNodes writes the configurations of a mesh. former is the program of the release before, or empty.
func chaosNodes(dir, former string, addresses []netip.Addr, hooks string) (all []chaos.Server, err error) {
	var nodes []*devNode
	for i, a := range addresses {
		region := []mesh.Region{"us-east", "eu-west", "ap-south"}[i%3]
		nodes = append(nodes, &devNode{
			id: mesh.NodeID(fmt.Sprintf("%s-%d", region, i/3+1)), region: region, address: a.String(), port: chaos.Port,
			devOptions: devOptions{hooks: []string{hooks}, bucket: chaos.BucketBeside(hooks), drainDeadline: chaosDrain, deployed: true},
		})
	}
	servers, err := meridianServers(dir, nodes...)
	for i, s := range servers {
		all = append(all, chaos.Server{ID: string(nodes[i].id), Command: s.Command, DataDir: filepath.Join(dir, string(nodes[i].id), "data")})
		if former != "" {
			all[i].Former = append([]string{former}, s.Command[1:]...)
		}
	}
	return all, err
}

// chaosPeers writes the configurations of LiveKit servers that share a Redis on the host of the application.
func chaosPeers(dir, program string, addresses []netip.Addr, hooks string) (all []chaos.Server, err error) {
	shared, err := url.Parse(hooks)
	if err != nil {
		return nil, err
	}
	for i, a := range addresses {
		settings := peerConfig(a.String(), false)
		settings["redis"] = map[string]string{"address": shared.Hostname() + ":6379"}
		s, err := peerServerWith(dir, fmt.Sprint("peer-", i+1), program, settings)
		if err != nil {
			return nil, err
		}
		all = append(all, chaos.Server{ID: s.Name, Command: s.Command})
	}
	return all, nil
}
