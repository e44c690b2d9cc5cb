package test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// text sends a reliable message.
func (c *dataClient) text(s string) {
	c.t.Helper()
	b, err := proto.Marshal(&livekit.DataPacket{Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: []byte(s)}}})
	require.NoError(c.t, err)
	require.NoError(c.t, c.up["_reliable"].Send(b))
}

// texts returns the reliable messages received. The caller holds mu.
func (c *dataClient) texts() (out []string) {
	for _, b := range c.got["_reliable"] {
		p := new(livekit.DataPacket)
		require.NoError(c.t, proto.Unmarshal(b, p))
		out = append(out, string(p.GetUser().GetPayload()))
	}
	return out
}

// The first message of each participant reaches everybody who has joined before, also on other nodes that open the room at that moment.
func TestFirstMessageReachesAllRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		for i := range 2 {
			room := fmt.Sprint("first", i)
			people := []*dataClient{joinForData(t, nodes[i%3], room, "alice"), joinForData(t, nodes[(i+1)%3], room, "bob"), joinForData(t, nodes[(i+2)%3], room, "chandra")}
			for _, p := range people {
				p.text("from " + p.name)
			}
			for _, p := range people {
				p.eventually("both other messages", func() bool { return len(p.got["_reliable"]) == 2 })
			}
		}
	})
}

// A client whose data channel is not open yet gets all messages when the channel opens.
func TestDataBeforeChannelOpens(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		const room = "cameras"
		bob := joinForData(t, n, room, "bob")
		dora := joinForData(t, n, room, "dora")
		camera := enterForData(t, n, "camera", token.Grant{RoomJoin: true, Room: room, CanSubscribe: new(false)}, true)
		late := enterForData(t, n, "late", token.Grant{RoomJoin: true, Room: room}, true)
		const messages = 1500
		var sent []string
		for i := range messages {
			sent = append(sent, fmt.Sprint(i))
			bob.text(sent[i])
		}
		dora.eventually("everything", func() bool { return len(dora.got["_reliable"]) == messages })
		late.listen()
		late.eventually("everything", func() bool { return len(late.got["_reliable"]) == messages })
		late.note(func() { require.Equal(t, sent, late.texts()) })
		camera.text("here") // others still receive its messages
		dora.eventually("the camera", func() bool { return len(dora.got["_reliable"]) == messages+1 })
	})
}

// A client that stops reading for a while misses nothing. Its media and the data of others are not affected.
func TestSlowReaderHurtsOnlyItself(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		const room = "files"
		alice := joinForData(t, nodes[0], room, "alice")
		slow := joinForData(t, nodes[0], room, "slow")
		others := []*dataClient{joinForData(t, nodes[0], room, "bob"), joinForData(t, nodes[1], room, "chandra")}
		camera := join(t, nodes[1], room, "camera", personOptions{})
		for _, c := range append(others, slow) {
			alice.eventually(c.name+" is here", func() bool { return alice.people[c.name] != nil })
			c.eventually("media", func() bool { return c.media.Load() > 100 })
		}
		resumeReading := slow.pauseReading()
		const messages = 500 // 7.5 MB
		filler := strings.Repeat("x", 15000)
		number := func(s string) string { return strings.TrimRight(s, "x") }
		var sent []string
		for i := range messages {
			sent = append(sent, fmt.Sprint(i))
			alice.text(sent[i] + filler)
		}
		for _, c := range others {
			c.eventually("everything", func() bool { return len(c.got["_reliable"]) == messages })
			c.note(func() {
				for i, s := range c.texts() {
					require.Equal(t, sent[i], number(s), c.name)
				}
			})
		}
		watched := slow.media.Load()
		slow.eventually("media", func() bool { return slow.media.Load() > watched+100 })

		resumeReading()
		slow.eventually("what comes later", func() bool {
			alice.text("later")
			got := slow.texts()
			return len(got) > 0 && got[len(got)-1] == "later"
		})
		slow.note(func() {
			for i, s := range slow.texts() {
				if number(s) == "later" {
					require.Equal(t, messages, i, "the messages that it had not read are not lost")
					break
				}
				require.Equal(t, sent[i], number(s), "in order, without a gap")
			}
		})
		require.Empty(t, camera.left)
	})
}

// A stream of many chunks and a remote call between participants on two nodes arrive complete, in order, and only at their destinations.
func TestStreamsAndCallsCrossRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		const room = "work"
		alice, chandra := joinForData(t, nodes[0], room, "alice"), joinForData(t, nodes[1], room, "chandra")
		others := []*dataClient{joinForData(t, nodes[0], room, "bob"), joinForData(t, nodes[1], room, "dora")}
		alice.eventually("chandra is here", func() bool { return alice.people["chandra"] != nil })
		chandra.eventually("alice is here", func() bool { return chandra.people["alice"] != nil })

		sequence := map[*dataClient]uint32{}
		send := func(from, to *dataClient, p *livekit.DataPacket) {
			sequence[from]++
			p.Sequence, p.DestinationIdentities = sequence[from], []string{to.name}
			b, err := proto.Marshal(p)
			require.NoError(t, err)
			require.NoError(t, from.up["_reliable"].Send(b))
		}
		packets := func(c *dataClient) (out []*livekit.DataPacket) {
			for _, b := range c.got["_reliable"] {
				p := new(livekit.DataPacket)
				require.NoError(t, proto.Unmarshal(b, p))
				out = append(out, p)
			}
			return out
		}

		const chunks = 200
		file := make([]byte, chunks*15000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(file)
		send(alice, chandra, &livekit.DataPacket{Value: &livekit.DataPacket_StreamHeader{StreamHeader: &livekit.DataStream_Header{
			StreamId: "s", Topic: "file", TotalLength: new(uint64(len(file))), ContentHeader: &livekit.DataStream_Header_ByteHeader{ByteHeader: &livekit.DataStream_ByteHeader{Name: "x"}},
		}}})
		for i := range chunks {
			send(alice, chandra, &livekit.DataPacket{Value: &livekit.DataPacket_StreamChunk{StreamChunk: &livekit.DataStream_Chunk{
				StreamId: "s", ChunkIndex: uint64(i), Content: file[i*15000 : (i+1)*15000],
			}}})
		}
		send(alice, chandra, &livekit.DataPacket{Value: &livekit.DataPacket_StreamTrailer{StreamTrailer: &livekit.DataStream_Trailer{StreamId: "s"}}})
		send(alice, chandra, &livekit.DataPacket{Value: &livekit.DataPacket_RpcRequest{RpcRequest: &livekit.RpcRequest{Id: "r", Method: "greet", Payload: "hello"}}})

		chandra.eventually("the stream and the request", func() bool { return len(chandra.got["_reliable"]) == chunks+3 })
		chandra.note(func() {
			got := packets(chandra)
			require.EqualValues(t, len(file), got[0].GetStreamHeader().GetTotalLength())
			var came []byte
			for i, p := range got[1 : chunks+1] {
				require.EqualValues(t, i, p.GetStreamChunk().GetChunkIndex())
				came = append(came, p.GetStreamChunk().GetContent()...)
			}
			require.True(t, bytes.Equal(file, came))
			require.Equal(t, "s", got[chunks+1].GetStreamTrailer().GetStreamId())
			require.Equal(t, "hello", got[chunks+2].GetRpcRequest().GetPayload())
			require.Equal(t, "alice", got[chunks+2].GetParticipantIdentity())
		})
		send(chandra, alice, &livekit.DataPacket{Value: &livekit.DataPacket_RpcAck{RpcAck: &livekit.RpcAck{RequestId: "r"}}})
		send(chandra, alice, &livekit.DataPacket{Value: &livekit.DataPacket_RpcResponse{RpcResponse: &livekit.RpcResponse{
			RequestId: "r", Value: &livekit.RpcResponse_Payload{Payload: "hello yourself"},
		}}})
		alice.eventually("the response", func() bool { return len(alice.got["_reliable"]) == 2 })
		alice.note(func() {
			got := packets(alice)
			require.Equal(t, "r", got[0].GetRpcAck().GetRequestId())
			require.Equal(t, "hello yourself", got[1].GetRpcResponse().GetPayload())
		})
		for _, c := range others {
			c.note(func() { require.Empty(t, c.got["_reliable"], c.name) })
		}
	})
}
