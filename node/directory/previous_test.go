package directory

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/cluster/clustertest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/node/directory/wire"
)

// oldNode speaks with node a as release d655461 does: it has one stream in each direction, with a hello from both ends.
type oldNode struct {
	*clustertest.Node
	t       testing.TB
	hello   uint64
	streams map[string]io.ReadWriteCloser
	frames  chan *pb.Frame
	hellos  chan uint64
}

func (c *testMesh) startOld(hello uint64) *oldNode {
	c.allSeemAlive.Store(true)
	o := &oldNode{
		Node: c.AddPrevious("old"), t: c.t, hello: hello, streams: map[string]io.ReadWriteCloser{}, frames: make(chan *pb.Frame, 10_000), hellos: make(chan uint64, 100),
	}
	for _, service := range []string{Service, LossyService} {
		o.Net.HandleService(service, func(peer mesh.NodeID, s io.ReadWriteCloser) {
			defer s.Close()
			incarnation, err := wire.HearHello(s)             //nolint:staticcheck // It is what that release does.
			if err != nil || wire.SayHello(s, hello) != nil { //nolint:staticcheck // The same.
				return
			}
			o.hellos <- incarnation
			for f := new(pb.Frame); meshnet.ReadMessage(s, wire.MaxFrameBytes, f) == nil; f = new(pb.Frame) {
				if err := wire.Check(f, peer); err != nil || len(f.GetResponse().GetParticipants()) > wire.MaxBatch {
					c.t.Error("the previous release would close the stream", err)
				}
				o.frames <- f
			}
		})
	}
	o.Start()
	c.pass(time.Second)
	return o
}

func (o *oldNode) send(service string, f *pb.Frame) {
	if o.streams[service] == nil {
		s, err := o.Net.OpenService(o.t.Context(), "a", service)
		require.NoError(o.t, err)
		_, err = wire.Greet(s, o.hello) //nolint:staticcheck // It is what that release does.
		require.NoError(o.t, err)
		o.streams[service] = s
	}
	f.Version, f.Room = 1, string(call)
	require.NoError(o.t, meshnet.WriteMessage(o.streams[service], f))
}

// expect skips frames until one has the body that get returns.
func expect[B any](o *oldNode, get func(*pb.Frame) *B) *B {
	for {
		select {
		case f := <-o.frames:
			if body := get(f); body != nil {
				return body
			}
		case <-time.After(10 * time.Second):
			o.t.Errorf("no frame with a %T", new(B))
			return nil
		}
	}
}

func oldRecords(ids ...string) (records []*pb.Participant) {
	for _, id := range ids {
		records = append(records, wire.EncodeParticipant((&node{id: "old"}).participant(id, 1)))
	}
	return records
}

func TestEdgeOfThePreviousRelease(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		c.Delay(fastPath)
		a := c.nodes["a"]
		h := a.join("alice")
		old := c.startOld(1)
		epoch := c.table[call].Epoch
		attach := &pb.Frame{Epoch: epoch, Body: &pb.Frame_Report{Report: &pb.Report{Snapshot: true, Participants: oldRecords("olga")}}}
		old.send(Service, attach)
		old.send(Service, &pb.Frame{Body: &pb.Frame_Request{Request: &pb.Request{Id: 7, Ask: &pb.Request_Moderate{Moderate: &pb.Moderate{Identity: "olga", Order: commandToWire(Mute{})}}}}})
		require.Equal(t, "alice", expect(old, (*pb.Frame).GetUpdate).GetParticipants()[0].GetId())
		require.Equal(t, "olga", expect(old, (*pb.Frame).GetCommand).GetParticipant(), "the request does not overtake the report")
		response := expect(old, (*pb.Frame).GetResponse)
		require.EqualValues(t, 7, response.GetId())
		require.Equal(t, pb.Status_STATUS_OK, response.GetStatus())
		a.sees("olga")

		h.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Payload: []byte("reliable")})
		require.Equal(t, "reliable", string(expect(old, (*pb.Frame).GetData).GetPayload()))
		h.Voices([]mesh.Voice{{Source: "TR_alice", Loudness: 9}})
		require.Len(t, expect(old, (*pb.Frame).GetVoices).GetVoices(), 1)
		old.send(LossyService, &pb.Frame{Body: &pb.Frame_Voices{Voices: &pb.Voices{Voices: []*pb.Voice{{Source: "TR_olga", Loudness: 5}}}}})
		old.send(Service, &pb.Frame{Epoch: epoch, Body: &pb.Frame_Report{Report: &pb.Report{Participants: []*pb.Participant{wire.EncodeParticipant(a.participant("mallory", 1))}}}})
		c.pass(time.Second)
		require.Equal(t, []string{"old TR_olga 5"}, a.passed)
		require.EqualValues(t, 1, a.counter("streams_refused_total"))

		for i := range wire.MaxBatch {
			h.Put(a.participant(fmt.Sprint("listener", i), 1))
		}
		c.pass(time.Second)
		old.send(Service, &pb.Frame{Body: &pb.Frame_Request{Request: &pb.Request{Id: 8, Ask: &pb.Request_List{List: &pb.List{}}}}})
		listed := 0
		for more := true; more; more = response.GetMore() {
			response = expect(old, (*pb.Frame).GetResponse)
			listed += len(response.GetParticipants())
		}
		require.Equal(t, wire.MaxBatch+2, listed)
		require.Equal(t, string(a.meta.ID), response.GetRoom().GetId())

		old.Kill()
		old = c.startOld(2)
		h.Put(a.participant("alice", 2)) // Any packet to the new process ends the former connection.
		c.pass(time.Second)
		a.sees() // The hello of the next stream has shown the restart.

		old.send(Service, attach)
		c.pass(time.Second)
		a.sees("olga")
		old.Kill()
		c.start("old").join("nina")
		c.pass(3 * time.Second)
		a.sees("nina")
		require.Len(t, c.nodes["old"].roster, wire.MaxBatch+1)
	})
}

func TestOwnerOfThePreviousRelease(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		c.Delay(fastPath)
		a, old := c.nodes["a"], c.startOld(1)
		c.table[call] = Ownership{Node: "old", Epoch: 5, ID: "RM_old"}
		c.publish()
		go func() {
			id := expect(old, (*pb.Frame).GetRequest).GetId()
			old.send(Service, &pb.Frame{Body: &pb.Frame_Response{Response: &pb.Response{Id: id + 1, Status: pb.Status_STATUS_INVALID}}})
			old.send(Service, &pb.Frame{Body: &pb.Frame_Response{Response: &pb.Response{Id: id, Status: pb.Status_STATUS_OK, Participants: oldRecords("olga"), More: true}}})
			old.send(Service, &pb.Frame{Body: &pb.Frame_Response{Response: &pb.Response{Id: id, Status: pb.Status_STATUS_OK, Participants: oldRecords("oscar")}}})
		}()
		people, err := a.Directory.Participants(context.Background(), call)
		require.NoError(t, err)
		require.Len(t, people, 2)

		a.join("alice")
		require.True(t, expect(old, (*pb.Frame).GetReport).GetSnapshot())
		old.send(Service, &pb.Frame{Epoch: 5, Body: &pb.Frame_Update{Update: &pb.Update{Sequence: 1, Snapshot: true, Participants: oldRecords("olga", "oscar")}}})
		c.pass(time.Second)
		a.sees("olga", "oscar")

		a.takeOver("olga")
		for moved := false; !moved; {
			report := expect(old, (*pb.Frame).GetReport)
			require.NotNil(t, report)
			for _, p := range report.GetParticipants() {
				moved = moved || p.GetId() == "olga" && p.GetNode() == "a" && p.GetVersion() > MoveVersions
			}
		}
		require.Zero(t, a.gone)

		before := <-old.hellos
		c.kill("a")
		c.start("a").join("amy")
		require.Greater(t, <-old.hellos, before, "that release notices a restart only by a higher incarnation")
	})
}
