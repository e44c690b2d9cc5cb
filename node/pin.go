package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file keeps the edges and the media of a pinned room in its regions. The redirector does the same for its clients, and package directory for
// its records and its owner.

// maxSeenRegions limits the regions that a node remembers.
const maxSeenRegions = 4096

// seenRegions has the regions that have had a member since this node started, so that a region that is down is not taken for a misspelt one.
type seenRegions struct {
	mu    sync.Mutex
	names map[mesh.Region]bool // guarded by mu
}

func (s *seenRegions) add(region mesh.Region) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[mesh.Region]bool{}
	}
	if len(s.names) < maxSeenRegions {
		s.names[region] = true
	}
}

func (s *seenRegions) has(region mesh.Region) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names[region]
}

func (s *seenRegions) all() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for region := range s.names {
		names = append(names, string(region))
	}
	return names
}

// regionPins resolves the regions to which rooms are pinned.
type regionPins struct {
	cfg       *Config
	projects  *project.Table
	gossip    *gossip.Gossip
	cluster   *cluster.Cluster
	directory *directory.Directory
	rooms     *localroom.Registry
	regions   *seenRegions
}

// pinOf returns the pin of a room, which is empty if the room is not open.
func (rp *regionPins) pinOf(room mesh.RoomName) mesh.Pin {
	pin, _ := rp.directory.Pin(room)
	return pin
}

// pinOfRegions returns the pin for the regions of a project, which has at least one.
func pinOfRegions(regions []mesh.Region) (mesh.Pin, error) {
	names := make([]string, len(regions))
	for i, r := range regions {
		names[i] = string(r)
	}
	return mesh.ParsePin(strings.Join(names, ","))
}

// withProjectPin returns the pin that a request for a room asks for: its own if that is within the regions of the room's project, or else
// those regions. A room that was opened before its project had them goes on where it is.
func (rp *regionPins) withProjectPin(room mesh.RoomName, asked mesh.Pin) (mesh.Pin, error) {
	regions := rp.projects.Current().Of(room.Project()).Settings.Regions
	if len(regions) == 0 {
		return asked, nil
	}
	allowed, err := pinOfRegions(regions)
	switch pin, open := rp.directory.Pin(room); {
	case err != nil:
		return asked, err
	case open && !pin.Within(allowed), asked.Within(allowed):
		return asked, nil
	case asked == "":
		return allowed, nil
	default:
		return asked, fmt.Errorf("the room cannot be pinned to %s: its project keeps rooms in %s: name some of those, or none", asked, allowed)
	}
}

// pinFor returns the pin that a room has, or will have if it is opened with the asked one. The error says why the asked one cannot be had.
func (rp *regionPins) pinFor(room mesh.RoomName, asked mesh.Pin) (mesh.Pin, error) {
	asked, err := rp.withProjectPin(room, asked)
	if err != nil {
		return asked, err
	}
	if pin, open := rp.directory.Pin(room); open || asked == "" {
		return pin, directory.CheckPin(pin, asked)
	}
	for _, region := range asked.Regions() {
		if _, common := PlaceOfRegion(region); !common && region != rp.cfg.Region && !rp.regions.has(region) {
			return asked, fmt.Errorf("the room cannot be pinned to %s: this mesh has no such region; GET /v1/edges lists its regions", region)
		}
	}
	return asked, nil
}

// edgesFor returns those of some edges that the client of a query may get, which are the ones in its room's regions. It does not change all. The
// error is that of pinFor, or says that none of them is healthy.
func (rp *regionPins) edgesFor(q api.EdgeQuery, all []geo.Edge) (edges []geo.Edge, pin mesh.Pin, err error) {
	if q.Room == "" {
		return all, "", nil
	}
	if pin, err = rp.pinFor(q.Room, q.Pin); err != nil {
		return nil, pin, api.Fail(api.ErrConflict, err.Error())
	} else if pin == "" {
		return all, "", nil
	}
	for _, e := range all {
		if e.Healthy && rp.cluster.Inside(pin, e.ID) {
			edges = append(edges, e)
		}
	}
	if len(edges) == 0 {
		err = apiError(directory.NoNodeFor(pin))
	}
	return edges, pin, err
}

// mayLeave reports whether a node that does not drain can take the clients of a room.
func (rp *regionPins) mayLeave(room mesh.RoomName) bool {
	pin := rp.pinOf(room)
	return pin == "" || slices.ContainsFunc(rp.cluster.Among(pin, rp.cluster.Others()), func(id mesh.NodeID) bool {
		m, ok := rp.gossip.Lookup(id)
		return ok && !m.Draining
	})
}

// mediaFor is cascade.Deps.Local.
func (rp *regionPins) mediaFor(peer mesh.NodeID, room mesh.RoomName, id mesh.SourceID) (*rtpstream.Source, bool) {
	if !rp.cluster.Inside(rp.pinOf(room), peer) {
		return nil, false
	}
	return rp.rooms.MediaFor(peer, room, id)
}
