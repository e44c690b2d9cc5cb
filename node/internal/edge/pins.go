package edge

import (
	"fmt"
	"slices"
	"strings"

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

// PinsDeps has what NewPins builds on.
type PinsDeps struct {
	Projects  *project.Table
	Gossip    *gossip.Gossip
	Cluster   *cluster.Cluster
	Directory *directory.Directory
	Rooms     *localroom.Registry
	Regions   *Regions
	WellKnown func(mesh.Region) bool // whether a region has a well-known name
}

// Pins resolves the regions to which rooms are pinned. Package admission applies them to clients, and package
// directory to records and owners.
type Pins struct {
	cfg  Config
	deps PinsDeps
}

// NewPins creates the resolver.
func NewPins(cfg Config, deps PinsDeps) *Pins {
	return &Pins{cfg: cfg, deps: deps}
}

// Of returns the pin of a room, which is empty if the room is not open.
func (p *Pins) Of(room mesh.RoomName) mesh.Pin {
	pin, _ := p.deps.Directory.Pin(room)
	return pin
}

// PinOfRegions returns the pin for the regions of a project, which has at least one.
func PinOfRegions(regions []mesh.Region) (mesh.Pin, error) {
	names := make([]string, len(regions))
	for i, r := range regions {
		names[i] = string(r)
	}
	return mesh.ParsePin(strings.Join(names, ","))
}

// WithProjectPin returns the pin that a request for a room asks for: its own if that is within the regions of the
// room's project, or else those regions. A room that was opened before its project had them goes on where it is.
func (p *Pins) WithProjectPin(room mesh.RoomName, asked mesh.Pin) (mesh.Pin, error) {
	regions := p.deps.Projects.Current().Of(room.Project()).Settings.Regions
	if len(regions) == 0 {
		return asked, nil
	}
	allowed, err := PinOfRegions(regions)
	switch pin, open := p.deps.Directory.Pin(room); {
	case err != nil:
		return asked, err
	case open && !pin.Within(allowed), asked.Within(allowed):
		return asked, nil
	case asked == "":
		return allowed, nil
	default:
		return asked, fmt.Errorf("the room cannot be pinned to %s: its project keeps rooms in %s: "+
			"name some of those, or none", asked, allowed)
	}
}

// For returns the pin that a room has, or will have if it is opened with the asked one. The error says why the asked
// one cannot be had.
func (p *Pins) For(room mesh.RoomName, asked mesh.Pin) (mesh.Pin, error) {
	asked, err := p.WithProjectPin(room, asked)
	if err != nil {
		return asked, err
	}
	if pin, open := p.deps.Directory.Pin(room); open || asked == "" {
		return pin, directory.CheckPin(pin, asked)
	}
	for _, region := range asked.Regions() {
		if !p.deps.WellKnown(region) && region != p.cfg.Region && !p.deps.Regions.has(region) {
			return asked, fmt.Errorf("the room cannot be pinned to %s: this mesh has no such region; "+
				"GET /v1/edges lists its regions", region)
		}
	}
	return asked, nil
}

// EdgesFor returns those of some edges that the client of a query may get, which are the ones in its room's regions. It
// does not change all. The error is that of For, or says that none of them is healthy.
func (p *Pins) EdgesFor(q api.EdgeQuery, all []geo.Edge) (edges []geo.Edge, pin mesh.Pin, err error) {
	if q.Room == "" {
		return all, "", nil
	}
	if pin, err = p.For(q.Room, q.Pin); err != nil {
		return nil, pin, api.Fail(api.ErrConflict, err.Error())
	} else if pin == "" {
		return all, "", nil
	}
	for _, e := range all {
		if e.Healthy && p.deps.Cluster.Inside(pin, e.ID) {
			edges = append(edges, e)
		}
	}
	if len(edges) == 0 {
		err = api.Fail(api.ErrUnavailable, directory.NoNodeFor(pin).Error())
	}
	return edges, pin, err
}

// MayLeave reports whether a node that does not drain can take the clients of a room.
func (p *Pins) MayLeave(room mesh.RoomName) bool {
	pin := p.Of(room)
	return pin == "" || slices.ContainsFunc(p.deps.Cluster.Among(pin, p.deps.Cluster.Others()), func(id mesh.NodeID) bool {
		m, ok := p.deps.Gossip.Lookup(id)
		return ok && !m.Draining
	})
}

// MediaFor is cascade.Deps.Local.
func (p *Pins) MediaFor(peer mesh.NodeID, room mesh.RoomName, id mesh.SourceID) (*rtpstream.Source, bool) {
	if !p.deps.Cluster.Inside(p.Of(room), peer) {
		return nil, false
	}
	return p.deps.Rooms.MediaFor(peer, room, id)
}
