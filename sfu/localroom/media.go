package localroom

import (
	"sync"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file serves sources to other nodes. A source reaches a subscriber on another node in these steps:
//
//  1. Its own node registers the media under the source's ID (publishedMedia.add), and lists the source in the publisher's record, which all
//     nodes of the room receive.
//  2. On the first subscription, the other node pulls the source (Room.media → upstream.Router.Watch → cascade.Remote),
//     from the gateway of the publisher's region. The gateway pulls it from this node (upstream.Router.Relay) and need not know the room.
//  3. The request calls MediaFor on this node. From then on the flow to the other node is a subscriber of the rtpstream.Source.
//
// Every node of the mesh may pull any source. Nodes trust all nodes with a certificate of the mesh's authority, whether or not they share the
// room.

// publishedMedia holds the media of the sources published on this node. It is safe for concurrent use; the zero value is empty.
type publishedMedia struct {
	mu      sync.Mutex
	sources map[mesh.SourceID]publishedSource // guarded by mu
}

type publishedSource struct {
	room  mesh.RoomName
	media *rtpstream.Source
}

func (p *publishedMedia) add(id mesh.SourceID, room mesh.RoomName, media *rtpstream.Source) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sources == nil {
		p.sources = map[mesh.SourceID]publishedSource{}
	}
	p.sources[id] = publishedSource{room, media}
}

// remove ends a source's media, with all its subscribers on this node and its flows to other nodes.
func (p *publishedMedia) remove(id mesh.SourceID) {
	p.mu.Lock()
	s, ok := p.sources[id]
	delete(p.sources, id)
	p.mu.Unlock()
	if ok {
		s.media.Close()
	}
}

// retire is remove, unless the source has other media by now.
func (p *publishedMedia) retire(id mesh.SourceID, media *rtpstream.Source) {
	if media == nil {
		return
	}
	p.mu.Lock()
	if p.sources[id].media == media {
		delete(p.sources, id)
	}
	p.mu.Unlock()
	media.Close()
}

// find returns a source's media, or nil.
func (p *publishedMedia) find(id mesh.SourceID) *rtpstream.Source { return p.get(id).media }

func (p *publishedMedia) get(id mesh.SourceID) publishedSource {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sources[id]
}

func (p *publishedMedia) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sources)
}

// Published returns the media of a source published on this node, or nil.
func (g *Registry) Published(id mesh.SourceID) *rtpstream.Source { return g.media.find(id) }

// MediaFor returns the media of a source for a node that pulls it.
func (g *Registry) MediaFor(_ mesh.NodeID, room mesh.RoomName, id mesh.SourceID) (*rtpstream.Source, bool) {
	s := g.media.get(id)
	if s.media == nil || s.room != room {
		return nil, false
	}
	return s.media, true
}
