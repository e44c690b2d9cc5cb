package raft

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Whatever partitions, pauses and restarts do, the answers that nodes get are those of one table that executes each command at one
// moment between its request and its answer (Herlihy and Wing, Linearizability, 1990). So no two nodes are ever given a room at one epoch.
func TestOwnershipIsLinearizable(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range seeds(3) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			var h operations
			synctest.Test(t, func(t *testing.T) { h.runUnderFaults(t, seed) })
			answered := slices.DeleteFunc(slices.Clone(h.list), func(op porcupine.Operation) bool { return op.Output == nil })
			t.Logf("%d commands were answered, %d may or may not have been executed", len(answered), len(h.list)-len(answered))
			require.Greater(t, len(answered), 30)
			require.Equal(t, porcupine.Ok, porcupine.CheckOperationsTimeout(roomModel, narrow(h.list), time.Minute))
		})
	}
}

func TestRoomModelRefusesWhatIsWrong(t *testing.T) {
	claim := func(node mesh.NodeID) command {
		return command{kind: opClaim, room: "r", id: mesh.RoomID(node), node: node}
	}
	given := func(id mesh.RoomID, owner mesh.NodeID, epoch uint64) answer {
		return answer{code: ownershippb.Code_CODE_OK, entry: Entry{Room: "r", ID: id, Owner: owner, Epoch: epoch}}
	}
	take := func(node mesh.NodeID) command { return command{kind: opReassign, room: "r", epoch: 5, node: node} }
	release := command{kind: opRelease, room: "r", epoch: 5}
	for name, steps := range map[string][]any{
		"two owners":         {claim("b"), given("b", "b", 6)},
		"two heirs":          {take("b"), given("a", "b", 6), take("c"), given("a", "c", 7)},
		"an epoch goes back": {release, answer{code: ownershippb.Code_CODE_OK}, claim("b"), given("b", "b", 4)},
		"a room is lost":     {take("b"), answer{code: ownershippb.Code_CODE_STALE_EPOCH}},
	} {
		steps = append([]any{claim("a"), given("a", "a", 5)}, steps...)
		var list []porcupine.Operation
		for i := 0; i < len(steps); i += 2 {
			require.True(t, porcupine.CheckOperations(roomModel, list), "%s: only the last answer is wrong", name)
			list = append(list, porcupine.Operation{Input: steps[i], Output: steps[i+1], Call: int64(i), Return: int64(i + 1)})
		}
		require.False(t, porcupine.CheckOperations(roomModel, list), name)
	}
}

// operations is a history. Its clock counts events, because virtual time stands still while a command is executed.
type operations struct {
	clock atomic.Int64
	mu    sync.Mutex
	list  []porcupine.Operation
}

func (h *operations) runUnderFaults(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	m, dir := newMemMesh(), t.TempDir()
	ids := []mesh.NodeID{"a", "b", "c", "d", "e"}
	nodes := append(startThree(t, m, dir), start(t, m, "d", regions["d"], dir), start(t, m, "e", regions["e"], dir))
	eventually(t, "five voters", func() bool { return len(nodes[0].Status().Voters) == 5 })

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	use := func(n *testNode) {
		own := rand.New(rand.NewPCG(seed, rng.Uint64()))
		clients.Go(func() { h.use(ctx, n, own) })
	}
	for _, n := range nodes {
		use(n)
	}
	pause := func() { time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond) }
	for range 8 {
		pause()
		victim := rng.IntN(len(nodes))
		if leader := slices.IndexFunc(nodes, func(n *testNode) bool { return n.Status().Role == RoleLeader }); leader >= 0 && rng.IntN(3) > 0 {
			victim = leader
		}
		switch id := ids[victim]; rng.IntN(3) {
		case 0:
			m.split(1, id, ids[rng.IntN(len(ids))])
			pause()
			m.split(0, ids...)
		case 1:
			resume := m.hold(func(a, b mesh.NodeID) bool { return a == id || b == id })
			pause()
			resume()
		case 2:
			nodes[victim].kill(t)
			pause()
			nodes[victim] = start(t, m, id, regions[id], dir)
			use(nodes[victim])
		}
	}
	time.Sleep(5 * time.Second)
	stop()
	clients.Wait()
}

// use sends random commands until ctx or the node ends. Each is sent once: the methods of Ownership would repeat it.
func (h *operations) use(ctx context.Context, n *testNode, rng *rand.Rand) {
	known := map[mesh.RoomName]uint64{} // epochs from answers
	for ctx.Err() == nil {
		select {
		case <-n.done:
			return
		case <-time.After(time.Duration(rng.IntN(6)) * 100 * time.Millisecond): // often at the same time as others
		}
		room := mesh.RoomName(fmt.Sprint("room-", rng.IntN(6)))
		c := command{kind: opClaim, room: room, id: mesh.RoomID(fmt.Sprint("RM_", h.clock.Add(1))), node: n.id, created: time.Now()}
		if known[room] != 0 && rng.IntN(4) > 0 {
			c = command{kind: []opKind{opRelease, opReassign}[rng.IntN(2)], room: room, epoch: known[room], node: n.id}
		}
		op := porcupine.Operation{Input: c, Call: h.clock.Add(1), Return: math.MaxInt64}
		a, err := n.attempt(ctx, c, "", rng.IntN(3))
		switch {
		case errors.Is(err, errUnreachable): // it was not sent
			continue
		case err != nil || a.code == ownershippb.Code_CODE_UNAVAILABLE: // it may be executed at any time
		case a.code == ownershippb.Code_CODE_OK || a.code == ownershippb.Code_CODE_STALE_EPOCH:
			op.Output, op.Return, known[room] = a, h.clock.Add(1), a.entry.Epoch
		default:
			continue // refused before the log
		}
		h.mu.Lock()
		h.list = append(h.list, op)
		h.mu.Unlock()
	}
}

// narrow limits when commands without an answer were executed, or the checker would try each at every later moment. No history becomes more or less
// linearizable by this. A claim that no answer shows has changed nothing: its room could not have been closed. One that an answer shows came before that.
// Another command changes nothing once an answer has shown a later epoch.
func narrow(all []porcupine.Operation) (list []porcupine.Operation) {
	for _, op := range all {
		c := op.Input.(command)
		for _, other := range all {
			a, answered := other.Output.(answer)
			shows := c.kind == opClaim && a.entry.ID == c.id || c.kind != opClaim && a.entry.Room == c.room && a.entry.Epoch > c.epoch
			if op.Output == nil && answered && shows && other.Return > op.Call {
				op.Return = min(op.Return, other.Return)
			}
		}
		if c.kind != opClaim || op.Return != math.MaxInt64 {
			list = append(list, op)
		}
	}
	return list
}

// modelRoom is a room as the documentation of Claim, Release and Reassign describes it. It shares no code with the table.
type modelRoom struct {
	id       mesh.RoomID // empty if the room is not open
	owner    mesh.NodeID
	epoch    uint64 // 0 if no answer has told it yet
	replaced uint64 // the epoch that the owner took over
	highest  uint64 // of all epochs that were told
}

// roomModel has commands as input, and as output their answers, or nil if there was none.
var roomModel = porcupine.Model{
	Partition: func(all []porcupine.Operation) (rooms [][]porcupine.Operation) {
		byRoom := map[mesh.RoomName][]porcupine.Operation{}
		for _, op := range all {
			room := op.Input.(command).room
			byRoom[room] = append(byRoom[room], op)
		}
		for _, list := range byRoom {
			rooms = append(rooms, list)
		}
		return rooms
	},
	Init: func() any { return modelRoom{} },
	Step: func(state, input, output any) (bool, any) {
		r, c := state.(modelRoom), input.(command)
		code, existing := ownershippb.Code_CODE_OK, false
		switch open := r.id != ""; {
		case c.kind == opClaim && open:
			existing = true
		case c.kind == opClaim:
			r = modelRoom{id: c.id, owner: c.node, highest: r.highest}
		case c.kind == opRelease && (!open || r.epoch == c.epoch):
			r = modelRoom{highest: r.highest}
		case c.kind == opReassign && open && r.epoch == c.epoch:
			r.owner, r.epoch, r.replaced = c.node, 0, c.epoch
		case c.kind == opReassign && open && r.replaced == c.epoch && r.owner == c.node: // repeated
		default:
			code = ownershippb.Code_CODE_STALE_EPOCH
		}
		a, answered := output.(answer)
		if !answered {
			return true, r
		}
		if r.id != "" && r.epoch == 0 && a.entry.Epoch > r.highest {
			r.epoch, r.highest = a.entry.Epoch, a.entry.Epoch
		}
		return a.code == code && a.existing == existing && a.entry.ID == r.id && a.entry.Owner == r.owner && a.entry.Epoch == r.epoch, r
	},
}
