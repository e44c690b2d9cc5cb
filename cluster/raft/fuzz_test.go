package raft

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// recordedStream is a stream whose input is complete. It records what is written.
type recordedStream struct {
	net.Conn
	in     *bytes.Reader
	out    bytes.Buffer
	closed bool
}

func newRecordedStream(b []byte) *recordedStream { return &recordedStream{in: bytes.NewReader(b)} }

func (s *recordedStream) Read(b []byte) (int, error)       { return s.in.Read(b) }
func (s *recordedStream) Write(b []byte) (int, error)      { return s.out.Write(b) }
func (s *recordedStream) Close() error                     { s.closed = true; return nil }
func (s *recordedStream) SetReadDeadline(time.Time) error  { return nil }
func (s *recordedStream) SetWriteDeadline(time.Time) error { return nil }

// stream returns the encoding of messages on a stream.
func stream(messages ...proto.Message) []byte {
	var b bytes.Buffer
	for _, m := range messages {
		if err := meshnet.WriteMessage(&b, m); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

// FuzzRaftHello starts a Raft stream with arbitrary bytes. Raft must get the stream, including every octet after the hello, only if
// the hello names this group.
func FuzzRaftHello(f *testing.F) {
	right := stream(&ownershippb.RaftHello{Version: 1, ClusterId: "RC_x"})
	f.Add(append(right, "and Raft"...))
	f.Add(stream(&ownershippb.RaftHello{Version: 9, ClusterId: "RC_x"}))
	f.Add(stream(&ownershippb.RaftHello{ClusterId: "RC_x"}))
	f.Add(stream(&ownershippb.RaftHello{Version: 1, ClusterId: "RC_y"}))
	f.Add([]byte("\x00\x00\x04\x01"))
	f.Add([]byte("\x00\x00\x00\x02\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		l := newStreamLayer(nil, nil)
		refused := 0
		l.cluster = func() string { return "RC_x" }
		l.join = func(string) error { return nil }
		l.refused = func(string) { refused++ }
		s := newRecordedStream(b)
		l.acceptStream("peer", s)

		var hello ownershippb.RaftHello
		in := bytes.NewReader(b)
		err := meshnet.ReadMessage(in, maxHelloBytes, &hello)
		select {
		case c := <-l.accept:
			require.NoError(t, err)
			require.True(t, hello.GetVersion() > 0 && hello.GetClusterId() == "RC_x")
			rest, err := io.ReadAll(c)
			require.NoError(t, err)
			require.Len(t, rest, in.Len())
			require.Equal(t, "peer", c.RemoteAddr().String())
			require.Zero(t, refused)
			require.NoError(t, c.Close())
		default:
			require.True(t, err != nil || hello.GetVersion() == 0 || hello.GetClusterId() != "RC_x")
			require.Equal(t, 1, refused)
		}
		require.True(t, s.closed)
		require.NoError(t, l.Close())
	})
}

// FuzzRequest sends arbitrary bytes to a member of a group without a leader. There is at most one answer, with a suitable code.
func FuzzRequest(f *testing.F) {
	for _, c := range []command{claim("r", "a"), release("r", 9), reassign("r", 9, "b"), claim("", "a")} {
		f.Add(stream(&ownershippb.Request{Version: 1, ClusterId: "RC_x", Body: &ownershippb.Request_Command{Command: commandToProto(c)}}))
	}
	f.Add(stream(&ownershippb.Request{Version: 1, ClusterId: "RC_y", Body: &ownershippb.Request_Command{Command: commandToProto(claim("r", "a"))}}))
	for _, id := range []string{"RC_x", "RC_y", ""} {
		f.Add(stream(&ownershippb.Request{Version: 1, ClusterId: id, Body: &ownershippb.Request_Watch{Watch: &ownershippb.Watch{}}}))
		f.Add(stream(&ownershippb.Request{Version: 9, ClusterId: id, Body: &ownershippb.Request_Probe{Probe: &ownershippb.Probe{}}}))
	}
	f.Add(stream(&ownershippb.Request{Version: 1, ClusterId: "RC_x"}))
	f.Add([]byte("\x00\x00\x20\x01"))

	cfg := DefaultConfig()
	cfg.DataDir = f.TempDir()
	o, err := New(cfg, Deps{
		Net:     newMemMesh().join("self", "us"),
		Members: func() []mesh.NodeInfo { return nil }, Alive: func(mesh.NodeID) bool { return false }, AnnounceCluster: func(string) {},
	}, testLog(), prometheus.NewRegistry())
	require.NoError(f, err)
	_, transport := raft.NewInmemTransport("self")
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(o.raftConfig(), o.fsm, store, store, raft.NewDiscardSnapshotStore(), transport)
	require.NoError(f, err)
	f.Cleanup(func() {
		require.NoError(f, r.Shutdown().Error())
		require.NoError(f, o.Close())
	})
	o.raft, o.ctx, o.member.cluster = r, f.Context(), "RC_x"
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newRecordedStream(b)
		o.serve("peer", s)
		require.True(t, s.closed)
		var req ownershippb.Request
		if meshnet.ReadMessage(bytes.NewReader(b), maxRequestBytes, &req) != nil || req.GetVersion() == 0 {
			require.Zero(t, s.out.Len())
			return
		}
		var resp *ownershippb.Response
		if req.GetWatch() != nil {
			var fr ownershippb.WatchFrame
			require.NoError(t, meshnet.ReadMessage(&s.out, maxFrameBytes, &fr))
			resp = fr.GetRefusal()
		} else {
			resp, err = readResponse(&s.out)
			require.NoError(t, err)
		}
		require.Zero(t, s.out.Len(), "more than one answer")
		want := ownershippb.Code_CODE_INVALID
		_, broken := commandFromProto(req.GetCommand())
		switch {
		case req.GetProbe() != nil:
			want = ownershippb.Code_CODE_OK
		case req.GetBody() == nil:
		case req.GetClusterId() != "RC_x":
			want = ownershippb.Code_CODE_FOREIGN_CLUSTER
		case req.GetWatch() != nil:
			want = ownershippb.Code_CODE_NOT_VOTER
		case broken == nil:
			want = ownershippb.Code_CODE_NOT_LEADER
		}
		require.Equal(t, want, resp.GetCode())
		require.Equal(t, "RC_x", resp.GetGroup().GetClusterId())
	})
}

// FuzzResponse answers a command with arbitrary bytes. Only an entry of the requested room or a reason may end the call.
func FuzzResponse(f *testing.F) {
	entry := entryToProto(sample(1).entries["room-0"])
	for code := range ownershippb.Code_name {
		f.Add(stream(&ownershippb.Response{Version: 1, Code: ownershippb.Code(code), Entry: entry, Existing: true, Index: 4}))
		f.Add(stream(&ownershippb.Response{Version: 1, Code: ownershippb.Code(code), Group: &ownershippb.Group{Leader: "b", Voters: []string{"a", "B!"}, Term: 3}}))
	}
	f.Add(stream(&ownershippb.Response{Version: 1, Code: 1, Entry: &ownershippb.Entry{Room: "room-0", RoomId: "RM_1", Owner: "a"}}))
	f.Add(stream(&ownershippb.Response{Code: 1}))
	f.Add([]byte("\x00\x00\x20\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		resp, err := readResponse(bytes.NewReader(b))
		if err != nil {
			return
		}
		require.NotZero(t, resp.GetVersion())
		require.LessOrEqual(t, len(groupFromProto(resp.GetGroup()).voters), 2*maxVoters)
		a, err := answerFromProto(resp)
		if err != nil {
			return
		}
		c := claim("room-0", "a")
		if done, err := conclude(c, a); done && err == nil {
			require.Equal(t, c.room, a.entry.Room)
			require.NotZero(t, a.entry.Epoch)
		}
	})
}
