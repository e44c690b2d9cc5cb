package clustertest

import (
	"context"
	"io"
	"sync"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// streams are those that a node's cluster has opened or accepted.
type streams struct {
	mu     sync.Mutex
	byPeer map[mesh.NodeID][]io.Closer // guarded by mu
}

func (s *streams) add(peer mesh.NodeID, stream io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPeer == nil {
		s.byPeer = map[mesh.NodeID][]io.Closer{}
	}
	s.byPeer[peer] = append(s.byPeer[peer], stream)
}

func (s *streams) close(peer mesh.NodeID) {
	s.mu.Lock()
	list := s.byPeer[peer]
	delete(s.byPeer, peer)
	s.mu.Unlock()
	for _, stream := range list {
		_ = stream.Close()
	}
}

// severable is a network that notes its streams.
type severable struct {
	cluster.Network
	streams *streams
}

func (n severable) OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error) {
	s, err := n.Network.OpenService(ctx, peer, name)
	if err == nil {
		n.streams.add(peer, s)
	}
	return s, err
}

func (n severable) HandleService(name string, h func(mesh.NodeID, io.ReadWriteCloser)) {
	n.Network.HandleService(name, func(peer mesh.NodeID, s io.ReadWriteCloser) {
		n.streams.add(peer, s)
		h(peer, s)
	})
}

// Sever breaks the streams between the clusters of two nodes, at both ends.
func (n *Node) Sever(other *Node) {
	n.streams.close(other.info.ID)
	other.streams.close(n.info.ID)
}
