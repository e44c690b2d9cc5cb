package localroom

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

func numbered(t *testing.T, sender mesh.ParticipantID, sequence uint32, to ...mesh.Identity) mesh.DataMessage {
	raw, err := proto.Marshal(&livekit.DataPacket{Sequence: sequence, Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: []byte("x")}}})
	require.NoError(t, err)
	return mesh.DataMessage{Sender: sender, Reliable: true, Destinations: to, Payload: raw}
}

func sequences(list []mesh.DataMessage) (out []string) {
	for _, m := range list {
		out = append(out, fmt.Sprint(m.Sender, signal.DataSequence(m.Payload)))
	}
	return out
}

// A client that resumes on another node gets each sender's messages in their order, once, and none that it has.
func TestHeldMessages(t *testing.T) {
	held := heldMessages{had: map[mesh.ParticipantID]uint32{"a": 4}}
	for _, m := range []mesh.DataMessage{numbered(t, "a", 7), numbered(t, "b", 1), numbered(t, "a", 4), numbered(t, "a", 6), numbered(t, "a", 5), numbered(t, "a", 6)} {
		held.add(m)
	}
	require.Equal(t, []string{"a5", "a6", "a7", "b1"}, sequences(held.release()))

	for _, x := range []struct {
		m           mesh.DataMessage
		lacks, late bool
	}{
		{m: numbered(t, "a", 3)},
		{m: numbered(t, "a", 6)},
		{m: numbered(t, "a", 9), lacks: true},
		{m: numbered(t, "a", 8), lacks: true, late: true},
	} {
		lacks, late := held.pass(x.m)
		require.Equal(t, []bool{x.lacks, x.late}, []bool{lacks, late}, sequences([]mesh.DataMessage{x.m}))
	}
}

// A client that resumes on another node must not miss what is too much to repeat, or was sent too long ago.
func TestForgottenMessages(t *testing.T) {
	var past pastData
	now := time.Now()
	alice := mesh.Participant{ID: "alice", Identity: "alice", JoinedAt: now.Add(-time.Hour)}
	lacks := func(had map[mesh.ParticipantID]uint32) bool {
		return (&heldMessages{had: had}).lacks(past.forgottenFor(alice, now))
	}
	past.add(numbered(t, "bob", 2), now.Add(-time.Minute))
	past.add(numbered(t, "bob", 3, "carol"), now.Add(-time.Minute))
	require.True(t, lacks(map[mesh.ParticipantID]uint32{"bob": 1}))
	require.False(t, lacks(map[mesh.ParticipantID]uint32{"bob": 2}))
	require.False(t, lacks(nil), "the SDK has forgotten bob too")

	past.add(numbered(t, "bob", 4, "alice"), now)
	past.add(mesh.DataMessage{Sender: "dora", Payload: make([]byte, maxRecentBytes)}, now)
	require.True(t, lacks(nil))
	require.False(t, lacks(map[mesh.ParticipantID]uint32{"bob": 4}))
}

func TestRecentMessages(t *testing.T) {
	var past pastData
	now := time.Now()
	alice := mesh.Participant{ID: "alice", Identity: "alice", JoinedAt: now.Add(-10 * time.Second)}
	past.add(numbered(t, "bob", 1), now.Add(-20*time.Second))
	past.add(numbered(t, "bob", 2), now.Add(-12*time.Second))
	past.add(numbered(t, "bob", 3), now)
	past.add(numbered(t, "bob", 4, "carol"), now)
	past.add(numbered(t, "bob", 5, "alice", "carol"), now)
	past.add(numbered(t, "alice", 1), now)
	require.Equal(t, []string{"bob3", "bob5"}, sequences(past.since(alice)), "those sent to her since she joined")
	require.False(t, past.note(numbered(t, "bob", 5)), "a repetition")
	require.True(t, past.note(numbered(t, "bob", 6)))
	for range 40 {
		m := numbered(t, "bob", 0)
		m.Payload = make([]byte, 60<<10)
		past.add(m, now)
	}
	require.LessOrEqual(t, past.bytes, maxRecentBytes)
}

// A client that joined again counts its messages from 1, but for receivers they continue.
func TestRenumberedMessages(t *testing.T) {
	m := messages{rejoins: 2}
	payload := m.renumber(numbered(t, "a", 3).Payload, 3)
	require.EqualValues(t, 2*rejoinSequences+3, signal.DataSequence(payload))
	p := new(livekit.DataPacket)
	require.NoError(t, proto.Unmarshal(payload, p))
	require.EqualValues(t, 2*rejoinSequences+3, p.GetSequence())
}
