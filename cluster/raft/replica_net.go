package raft

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// replicaTransport puts the state into each snapshot that it sends.
type replicaTransport struct {
	raftTransport
	p *Replica
}

func (p *Replica) newTransport() replicaTransport {
	p.layer = newStreamLayer(replicaDialer{p.deps}, p.deps.Members)
	p.layer.cluster = func() string { return p.cfg.Group }
	p.layer.join, p.layer.refused = func(string) error { return nil }, func(string) {}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: p.layer, MaxPool: raftPoolPerPeer, Timeout: replicaRPCTimeout, MaxRPCsInFlight: replicaPipeline,
		Logger: newHCLog(p.log),
	})
	retry := func(to raft.ServerID, term uint64) bool { return retryAppend(p.ctx, p.raft, to, term) }
	return replicaTransport{raftTransport{network, p.progress, p.store, make(chan raft.RPC), retry}, p}
}

// Accept takes a stream that another replica has opened with ReplicaDeps.Dial.
func (p *Replica) Accept(peer mesh.NodeID, stream net.Conn) {
	if !p.layer.addGoroutine() {
		_ = stream.Close() // The peer dials again.
		return
	}
	defer p.layer.wg.Done()
	p.layer.acceptStream(peer, stream)
}

// AppendEntries implements raft.Transport. It spaces the heartbeats out, which are most of what an idle group costs.
func (t replicaTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, res *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(req) {
		if last := t.progress.following(mesh.NodeID(id)); last.term == req.Term {
			wait.For(t.p.ctx, t.p.cfg.LeaderLeaseTimeout*2/5-time.Since(last.sent))
		}
	}
	return t.raftTransport.AppendEntries(id, target, req, res)
}

// InstallSnapshot implements raft.Transport. A copy is costly, so only a node that answers gets one, and after a
// failure the leader rests for as long as the attempt has taken.
func (t replicaTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, res *raft.InstallSnapshotResponse,
	_ io.Reader,
) error {
	node := mesh.NodeID(id)
	for !t.progress.follows(node, req.Term, time.Now().Add(-lastContactThreshold)) {
		if !t.retry(id, req.Term) {
			return errors.New("the node does not answer")
		}
	}
	began := time.Now()
	err := t.sendState(id, target, req, res)
	if err != nil || !res.Success {
		wait.For(t.p.ctx, time.Since(began))
	}
	return err
}

func (t replicaTransport) sendState(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, res *raft.InstallSnapshotResponse,
) error {
	var counting sync.WaitGroup
	defer counting.Wait()
	ctx, cancel := context.WithCancel(t.p.ctx)
	defer cancel()
	counting.Go(func() { // Making and installing the copy count as progress too.
		for sending := true; sending; sending = wait.For(ctx, lastContactThreshold/2) {
			t.progress.advance(mesh.NodeID(id))
		}
	})
	data, size, err := t.p.deps.State.Copy(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = data.Close() }() // was only read
	req.Size = size
	return t.raftTransport.InstallSnapshot(id, target, req, res, data)
}

// replicaDialer opens the streams of a replica.
type replicaDialer struct{ deps ReplicaDeps }

// NodeID implements dialer.
func (d replicaDialer) NodeID() mesh.NodeID { return d.deps.Self }

// DialRaft implements dialer.
func (d replicaDialer) DialRaft(_ context.Context, _ netip.AddrPort, want mesh.NodeID) (Conn, error) {
	return &replicaConn{dial: d.deps.Dial, peer: want, streams: map[*replicaStream]bool{}}, nil
}

// replicaConn is a Conn whose streams are all that there is of it.
type replicaConn struct {
	dial func(context.Context, mesh.NodeID) (net.Conn, error)
	peer mesh.NodeID

	mu      sync.Mutex
	streams map[*replicaStream]bool // guarded by mu; those that are open
}

type replicaStream struct {
	net.Conn
	of *replicaConn
}

// Close closes the stream.
func (s *replicaStream) Close() error {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	delete(s.of.streams, s)
	return s.Conn.Close()
}

// OpenStream implements Conn.
func (c *replicaConn) OpenStream(ctx context.Context) (net.Conn, error) {
	conn, err := c.dial(ctx, c.peer)
	if err != nil {
		return nil, err
	}
	s := &replicaStream{conn, c}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.streams[s] = true
	return s, nil
}

// Close implements Conn. Further streams can be opened.
func (c *replicaConn) Close(uint64, string) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.streams {
		err = errors.Join(err, s.Conn.Close())
	}
	clear(c.streams)
	return err
}

// AcceptStream implements Conn.
func (*replicaConn) AcceptStream(context.Context) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// Peer implements Conn.
func (c *replicaConn) Peer() mesh.NodeID { return c.peer }

// Done implements Conn.
func (*replicaConn) Done() <-chan struct{} { return nil }
