package directory

import (
	"fmt"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func (n *node) RoomChanged(r mesh.Room) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.meta = r
}

func (n *node) Participants(_ mesh.RoomName, changed []mesh.Participant) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, p := range changed {
		if p.State == mesh.StateDisconnected {
			n.gone++
			delete(n.roster, p.ID)
		} else {
			n.roster[p.ID] = p
		}
	}
}

func (n *node) Command(_ mesh.RoomName, _ mesh.ParticipantID, c Command) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.commands = append(n.commands, c)
}

func (n *node) Data(_ mesh.RoomName, m mesh.DataMessage) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.data = append(n.data, m)
}

func (n *node) Voices(_ mesh.RoomName, from mesh.NodeID, voices []mesh.Voice) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, v := range voices {
		n.passed = append(n.passed, fmt.Sprint(from, " ", v.Source, " ", v.Loudness))
	}
}

func (n *node) TrackData(_ mesh.RoomName, from mesh.NodeID, track mesh.DataTrackID, payload []byte) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.passed = append(n.passed, fmt.Sprint(from, " ", track, " ", string(payload)))
}

func (n *node) Ended(_ mesh.RoomName, reason int32) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.ended = append(n.ended, reason)
}

// sees asserts which participants of other nodes the node knows, both by its handler and by its snapshot.
func (n *node) sees(ids ...mesh.ParticipantID) {
	n.c.t.Helper()
	synctest.Wait()
	n.c.mu.Lock()
	var heard []mesh.ParticipantID
	for id := range n.roster {
		heard = append(heard, id)
	}
	n.c.mu.Unlock()
	require.ElementsMatch(n.c.t, ids, heard, "node %s", n.id)
	if r := n.find(call); r != nil {
		var known []mesh.ParticipantID
		r.mu.Lock()
		for _, p := range r.roster.Except(n.id) {
			known = append(known, p.ID)
		}
		r.mu.Unlock()
		require.ElementsMatch(n.c.t, ids, known, "node %s", n.id)
	}
}

// counter returns the value of a counter without labels.
func (n *node) counter(name string) float64 {
	n.c.t.Helper()
	families, err := n.registry.Gather()
	require.NoError(n.c.t, err)
	for _, f := range families {
		if f.GetName() == "meridian_directory_"+name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	require.Fail(n.c.t, "no such counter", name)
	return 0
}

// begin resets the handler before the node enters the room again, because that starts with a new snapshot.
func (n *node) begin(h *Handle) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	_, others := h.Snapshot()
	clear(n.roster)
	for _, p := range others {
		n.roster[p.ID] = p
	}
}

func (n *node) DataLost(_ mesh.RoomName, gap Gap) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.gaps = append(n.gaps, gap)
}
