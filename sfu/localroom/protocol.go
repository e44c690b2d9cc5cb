package localroom

import (
	"maps"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// protocol is how a client's media has to reach the node. Developers test their application behind a firewall with it: the client asks for
// one, and joins again at once. The values are those of the signalling protocol.
type protocol int64

const (
	anyProtocol protocol = iota
	onlyTCP              // ICE over TCP
	onlyRelay            // TURN
)

// protocolMemory is how long a request waits for its client's next join.
const protocolMemory = 30 * time.Second

// requestedProtocols has the protocols that clients asked for. It outlives rooms, which close when their only client joins again. It is safe
// for concurrent use.
type requestedProtocols struct {
	mu       sync.Mutex
	requests map[roomIdentity]protocolRequest // guarded by mu
}

type roomIdentity struct {
	room     mesh.RoomName
	identity mesh.Identity
}

type protocolRequest struct {
	protocol protocol
	at       time.Time
}

// put stores a request of the client that joined with req.
func (r *requestedProtocols) put(req *signal.JoinRequest, p protocol, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.requests == nil {
		r.requests = map[roomIdentity]protocolRequest{}
	}
	r.requests[roomIdentity{req.Room, req.Identity}] = protocolRequest{p, now}
}

// take returns the protocol of a client that joins, and forgets the request.
func (r *requestedProtocols) take(req *signal.JoinRequest) protocol {
	r.mu.Lock()
	defer r.mu.Unlock()
	who := roomIdentity{req.Room, req.Identity}
	defer delete(r.requests, who)
	return r.requests[who].protocol
}

func (r *requestedProtocols) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.requests, func(_ roomIdentity, x protocolRequest) bool { return now.Sub(x.at) > protocolMemory })
}

// forcesRelay reports whether the client must use one of its TURN servers. Without any, it would have no media.
func (s *Session) forcesRelay(servers []signal.ICEServer) bool {
	return s.protocol == onlyRelay && len(servers) > 0
}
