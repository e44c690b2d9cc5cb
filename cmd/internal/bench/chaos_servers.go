package bench

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// chaosDrain shortens trials: a stopping node waits for its deadline if the load balancer has still sent it a client.
const chaosDrain = 8 * time.Second

// chaosMesh describes the nodes of a mesh that is to be broken.
type chaosMesh struct {
	regions int    // 1 to 3; the nodes are dealt to them in turn
	former  string // the program of the release before, or empty
	keeper  bool   // the first node keeps the database
	geoDNS  bool   // the nodes answer for chaos.Zone
}

// write writes the configurations of the nodes.
func (m chaosMesh) write(dir string, addresses []netip.Addr, hooks string) (all []chaos.Server, err error) {
	var nodes []*devmesh.Node
	for i, a := range addresses {
		region := []mesh.Region{"us-east", "eu-west", "ap-south"}[i%m.regions]
		nodes = append(nodes, &devmesh.Node{
			ID: mesh.NodeID(fmt.Sprintf("%s-%d", region, i/m.regions+1)), Region: region, Address: a.String(), Port: chaos.Port,
			Options: devmesh.Options{Hooks: []string{hooks}, Bucket: chaos.BucketBeside(hooks), DrainDeadline: chaosDrain, Deployed: true},
		})
		nodes[i].Adjust = func(f *config.File) {
			if m.geoDNS {
				f.DNS.Zone, f.DNS.Listen = chaos.Zone, netip.AddrPortFrom(a, 53).String()
			}
			if m.keeper {
				f.Calls.DatabaseNode = string(nodes[0].ID)
			}
		}
	}
	servers, err := meridianServers(dir, nodes...)
	for i, s := range servers {
		all = append(all, chaos.Server{ID: string(nodes[i].ID), Region: nodes[i].Region, Command: s.Command, DataDir: filepath.Join(dir, string(nodes[i].ID), "data")})
		if m.former != "" {
			all[i].Former = append([]string{m.former}, s.Command[1:]...)
			err = errors.Join(err, dropUnsetKeys(s.Command[len(s.Command)-1]))
		}
	}
	return all, err
}

// dropUnsetKeys rewrites a configuration without the keys that say nothing, because an earlier release refuses those that it does not know.
func dropUnsetKeys(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	empty, err := yaml.Marshal(&config.File{})
	if err != nil {
		return err
	}
	var settings, unset map[string]any
	if err := errors.Join(yaml.Unmarshal(text, &settings), yaml.Unmarshal(empty, &unset)); err != nil {
		return err
	}
	dropEqual(settings, unset)
	if text, err = yaml.Marshal(settings); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}

// dropEqual deletes from settings, at any depth, the keys that have the same value in other.
func dropEqual(settings, other map[string]any) {
	for key, value := range other {
		if reflect.DeepEqual(settings[key], value) {
			delete(settings, key)
		} else if section, ok := settings[key].(map[string]any); ok {
			otherSection, _ := value.(map[string]any)
			dropEqual(section, otherSection)
		}
	}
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
