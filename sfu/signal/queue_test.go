package signal

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// queued returns the message that a word stands for: "offer", "room1", or records such as "a1,b2"; "a0" has left.
func queued(word string) outgoing {
	switch {
	case word == "offer":
		return outgoing{msg: &livekit.SignalResponse{Message: &livekit.SignalResponse_Offer{}}}
	case strings.HasPrefix(word, "room"):
		update := &livekit.RoomUpdate{Room: &livekit.Room{Metadata: word}}
		return outgoing{msg: &livekit.SignalResponse{Message: &livekit.SignalResponse_RoomUpdate{RoomUpdate: update}}}
	}
	var records []*livekit.ParticipantInfo
	for name := range strings.SplitSeq(word, ",") {
		p := &livekit.ParticipantInfo{Sid: name[:1], Name: name}
		if name[1] == '0' {
			p.State = livekit.ParticipantInfo_DISCONNECTED
		}
		records = append(records, p)
	}
	return outgoing{msg: participantUpdate(records)}
}

func TestFullQueueKeepsTheLatestRecords(t *testing.T) {
	for before, after := range map[string]string{
		"a1 offer a2,b1 b2":       "a2 offer b2",
		"room1 a1 room2 offer":    "room2 a1 offer",
		"a1 a2 offer a0 a3 a4":    "a2 offer a0 a4",
		"a1,b1,a2 offer offer c1": "a2,b1 offer offer c1",
	} {
		var q sendQueue
		for word := range strings.FieldsSeq(before) {
			q.push(queued(word))
		}
		require.True(t, q.fit(&Config{QueueMessages: 2, QueueBytes: 1}))
		for word := range strings.FieldsSeq(after) {
			o, _ := q.pop()
			require.Equal(t, queued(word).msg.String(), o.msg.String(), before)
		}
		require.Len(t, q.list, q.head)
		require.Zero(t, q.messages)
	}
}

func TestQueueThatStaysFullEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q sendQueue
		overflow := func() bool {
			q.push(queued("a0"))
			q.push(queued("b0"))
			return q.fit(&Config{QueueMessages: 1})
		}
		require.True(t, overflow())
		time.Sleep(catchUpTimeout)
		require.False(t, overflow())
		for o, _ := q.pop(); o.msg != nil; {
			o, _ = q.pop()
		}
		require.True(t, overflow(), "the client has caught up")
	})
}

// The records that do not fit into a JoinResponse follow it, whether or not other clients share the list.
func TestJoinResponseOfHugeRoom(t *testing.T) {
	others := make([]mesh.Participant, 40)
	metadata := strings.Repeat("m", mesh.MaxMetadataBytes)
	for i := range others {
		others[i] = mesh.Participant{ID: mesh.ParticipantID(fmt.Sprint(i)), Metadata: metadata}
	}
	for _, join := range []JoinResponse{{Others: others}, {Roster: NewRoster(others)}} {
		testbubble.Run(t, func(t *testing.T) {
			c, _, conn := newFixture(t).join(t)
			c.ws.SetReadLimit(16 << 20)
			conn.SendJoin(join)
			got := c.recv().GetJoin().GetOtherParticipants()
			require.NotEmpty(t, got)
			for len(got) < len(others) {
				got = append(got, c.recv().GetUpdate().GetParticipants()...)
			}
			for i, p := range got {
				require.Equal(t, fmt.Sprint(i), p.GetSid())
			}
		})
	}
}
