package calls

import (
	"encoding/json"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// No message of another node crashes this one, nor does what follows from it.
func FuzzMessages(f *testing.F) {
	const ring = `{"calls":[{"id":"1","state":"ringing","node":"a","version":1,"invitations":[{"user":"bob",` +
		`"state":"ringing","round":1},{"user":"alice","state":"accepted"}]}]}`
	f.Add(ring, `{"command":{"call":"1","verb":"accept","user":"bob"}}`)
	f.Add(ring, `{"command":{"call":"1","verb":"invite","user":"alice","to":[{"user":""},{"user":""}]}}`)
	f.Add(`{"calls":[null,{"id":"1","state":"ended","invitations":[{},{}]}],"users":[null,{}],"sessions":[{}],`+
		`"stored":["1"]}`, `{"erase":"bob"}`)
	f.Add(ring, `{"refusal":{"call":"1","identity":"bob","refused":"limit_reached"}}`)
	f.Add(ring, `{"receipts":[{"event":"1:ring","user":"bob"}],"room":{"call":"1"}}`)
	f.Add(`{"interest":{"user":"bob","devices":["1"],"first":true,"watches":true,"settings":{"id":"bob"}},`+
		`"standing":{"id":"bob","erased":true}}`, ring)
	f.Add(ring, `{"query":{"users":["bob",""],"live":true,"ended":-1,"caller":"bob","rings":-1,"after":{}}}`)
	f.Add(`{"repeat":{"user":"bob","request":".","reserve":true}}`, `{"crossing":{}}`)
	f.Add(ring, `{"changed":{"id":"bob","blocked":[""]},"users":[{"id":"bob","blocked":[""]}],`+
		`"standing":{"id":"bob","sessions":[{}]}}`)
	f.Fuzz(func(t *testing.T, first, second string) {
		testbubble.Run(t, func(t *testing.T) { takeMessages(t, first, second) })
	})
}

// newStoppedService returns a service of which nothing runs in the background.
func newStoppedService(t *testing.T) *Service {
	node, dir, log := clustertest.New(t).Add("a"), t.TempDir(), slog.New(slog.DiscardHandler)
	no := func() bool { return false }
	database := db.New(db.Config{Dir: dir}, db.Deps{Cluster: node.Cluster, Raft: emptyRaft{}, Joined: no}, log)
	s, err := New(DefaultConfig(), Deps{Cluster: node.Cluster, Database: database, Joined: no, Dir: dir}, log, nil)
	require.NoError(t, err)
	node.Start()
	s.stop()
	return s
}

func takeMessages(t *testing.T, bodies ...string) {
	s := newStoppedService(t)
	for _, body := range bodies {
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
		s.users.move()
		s.tick(s.clock.Now())
		s.sweep(s.clock.Now())
	}
}

// emptyRaft has caught up, and has no records.
type emptyRaft struct{ db.Raft }

var emptyView = &db.RaftView{CaughtUp: true}

func (emptyRaft) View() *db.RaftView { return emptyView }
