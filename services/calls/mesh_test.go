package calls

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

type alone struct{}

func (alone) NodeID() mesh.NodeID { return "a" }
func (alone) OpenService(context.Context, mesh.NodeID, string) (io.ReadWriteCloser, error) {
	return nil, io.EOF
}
func (alone) HandleService(string, func(mesh.NodeID, io.ReadWriteCloser)) {}

// No message of another node crashes this one, nor does what follows from it.
func FuzzMessages(f *testing.F) {
	const ring = `{"calls":[{"id":"1","state":"ringing","node":"a","version":1,"invitations":[{"user":"bob","state":"ringing","round":1},{"user":"alice","state":"accepted"}]}]}`
	f.Add(ring, `{"command":{"call":"1","verb":"accept","user":"bob"}}`)
	f.Add(ring, `{"command":{"call":"1","verb":"invite","user":"alice","to":[{"user":""},{"user":""}]}}`)
	f.Add(`{"calls":[null,{"id":"1","state":"ended","invitations":[{},{}]}],"users":[null,{}],"sessions":[{}],"stored":["1"]}`, `{"erase":"bob"}`)
	f.Add(ring, `{"refusal":{"call":"1","identity":"bob","refused":"limit_reached"}}`)
	f.Add(ring, `{"receipts":[{"event":"1:ring","user":"bob"}],"room":{"call":"1"}}`)
	f.Add(`{"interest":{"user":"bob","devices":["1"],"first":true,"watches":true,"settings":{"id":"bob"}},"standing":{"id":"bob","erased":true}}`, ring)
	f.Add(ring, `{"query":{"users":["bob",""],"live":true,"ended":-1,"caller":"bob","rings":-1,"after":{}}}`)
	f.Add(`{"repeat":{"user":"bob","request":".","reserve":true}}`, `{"crossing":{}}`)
	f.Add(ring, `{"changed":{"id":"bob","blocked":[""]},"users":[{"id":"bob","blocked":[""]}],"standing":{"id":"bob","sessions":[{}]}}`)
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, first, second string) {
		no := func() bool { return false }
		s, err := New(DefaultConfig(), Deps{
			Net: alone{}, Members: func() []mesh.NodeID { return nil }, Quorum: no, Joined: no, Dir: dir, Push: push.Deps{},
		}, slog.New(slog.DiscardHandler), nil)
		require.NoError(t, err)
		s.stop() // nothing runs in the background
		for _, body := range []string{first, second} {
			var m struct {
				notice
				request
				Calls []*version
			}
			if json.Unmarshal([]byte(body), &m) != nil {
				continue
			}
			s.replicas.follow("bob", m.Calls...)
			s.takeNotice("b", &m.notice)
			_, _ = s.answer(s.ctx, "b", &m.request)
			s.follower.move()
			s.tick(s.clock.Now())
			s.sweep(s.clock.Now())
		}
	})
}

// A keeper of release 0.3 announces itself, asks all nodes whether the mesh has had a database, and only then creates its file.
func TestKeeperOfTheLastReleaseMayCreateItsFile(t *testing.T) {
	yes := func() bool { return true }
	s, err := New(DefaultConfig(), Deps{
		Net: alone{}, Members: func() []mesh.NodeID { return nil }, Quorum: yes, Joined: yes, Dir: t.TempDir(),
	}, slog.New(slog.DiscardHandler), nil)
	require.NoError(t, err)
	defer s.stop()
	const chosen = `"keeper":{"node":"b","since":"2026-12-01T00:00:00.123Z"}`
	for _, told := range []string{`{` + chosen + `}`, `{` + chosen + `,"had_database":true}`} {
		var n notice
		require.NoError(t, json.Unmarshal([]byte(told), &n))
		s.takeNotice("b", &n)
		a, err := s.answer(t.Context(), "b", new(request))
		require.NoError(t, err)
		text, err := json.Marshal(a)
		require.NoError(t, err)
		require.JSONEq(t, told, string(text))
	}
}

func TestServiceWithoutANodeRunsItsOwnDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		yes, dir := func() bool { return true }, t.TempDir()
		s, err := New(DefaultConfig(), Deps{
			Net: alone{}, Members: func() []mesh.NodeID { return nil }, Quorum: yes, Joined: yes, Dir: dir,
			Push: push.Deps{Secret: func() string { return "secret" }},
		}, slog.New(slog.DiscardHandler), nil)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		_, err = s.Update(ctx, store.Update{User: "alice"})
		require.NoError(t, err)
		summary, err := s.DumpDatabase(ctx, io.Discard)
		require.NoError(t, err)
		require.EqualValues(t, 1, summary.Rows["users"])
		cancel()
		require.NoError(t, <-done)
		require.FileExists(t, filepath.Join(dir, "keeper.json"))
	})
}
