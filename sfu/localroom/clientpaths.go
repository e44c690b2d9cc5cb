package localroom

import (
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ClientPath is the path to a WebRTC client whose media is up.
type ClientPath struct {
	Addr netip.Addr    // address that the client signals from, as for the choice of its edge; may be invalid
	RTT  time.Duration // 0 if unknown
}

// ClientPaths returns the paths to this node's clients, as of the latest rating of each room. It waits for no room.
func (g *Registry) ClientPaths() (all []ClientPath) {
	for _, r := range g.All() {
		if paths := r.clientPaths.Load(); paths != nil {
			all = append(all, *paths...)
		}
	}
	return all
}

// publishClientPaths is called after each rating of the room's connections.
func (r *Room) publishClientPaths() {
	paths := make([]ClientPath, 0, len(r.sessions))
	for _, s := range r.sessions {
		if s.endpoint == nil || s.record.State != mesh.StateActive {
			continue
		}
		p := ClientPath{Addr: s.req.RemoteAddr, RTT: s.endpoint.Path().RTT}
		if paths = append(paths, p); p.RTT > 0 {
			r.rooms.metrics.roundTrips.Observe(p.RTT.Seconds())
		}
	}
	r.clientPaths.Store(&paths)
}
