package handover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/handoverpb"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// Service is the name of the service of the cluster.
const Service = "handover"

const (
	maxMessageBytes = 1 << 20
	maxStepBytes    = 4 << 10 // of a request, too
	maxWaiting      = 256     // packets
)

// Request names a connection. Each of a client's two connections is handed over on a stream of its own.
type Request struct {
	Room        mesh.RoomName
	Participant mesh.ParticipantID
	Subscriber  bool // subscriber connection of a client that has two, and not the one on which the client offers
}

// Connection is what the new node needs to answer the client and to receive its packets.
type Connection struct {
	Fingerprint string // the value of the SDP attribute
	Keys        Keys
	Incoming    []media.Incoming
	Outgoing    []media.Outgoing
}

// Arrival is the new node's end of a handover. It is safe for concurrent use.
type Arrival struct {
	Connection
	stream  io.ReadWriteCloser
	packets chan []byte
	release chan struct{} // closed by Release
	ended   chan struct{} // closed with the stream

	releasing, closing sync.Once
}

// Ask requests the connection over a stream to its node. The stream is closed if that fails, or ctx ends before.
func (r Request) Ask(ctx context.Context, stream io.ReadWriteCloser) (*Arrival, error) {
	a := &Arrival{stream: stream, packets: make(chan []byte, maxWaiting), release: make(chan struct{}), ended: make(chan struct{})}
	stop := context.AfterFunc(ctx, a.Close)
	var m pb.Connection
	err := meshnet.WriteMessage(stream, &pb.Request{Room: string(r.Room), Participant: string(r.Participant), Subscriber: r.Subscriber})
	if err == nil {
		err = meshnet.ReadMessage(stream, maxMessageBytes, &m)
	}
	if err == nil {
		a.Connection, err = decodeConnection(&m)
	}
	if !stop() || err != nil {
		a.Close()
		return nil, fmt.Errorf("handover: %w", errors.Join(err, ctx.Err()))
	}
	return a, nil
}

// Pass sends a copy of a client's packet to the former node, for as long as that listens. It never blocks.
func (a *Arrival) Pass(packet []byte) {
	select {
	case <-a.ended:
		return
	default:
	}
	select {
	case a.packets <- bytes.Clone(packet):
	default:
	}
}

// Release asks the former node to stop sending. Further calls do nothing.
func (a *Arrival) Release() { a.releasing.Do(func() { close(a.release) }) }

// Close ends the stream. It is idempotent.
func (a *Arrival) Close() {
	a.closing.Do(func() {
		close(a.ended)
		_ = a.stream.Close() // the other node sees the end, or has ended it
	})
}

// Run serves the stream until either node closes it. It calls released once: with the answer to Release, or with the reason why there is none.
func (a *Arrival) Run(released func(media.Release, error)) {
	var writer sync.WaitGroup
	writer.Go(a.write)
	defer writer.Wait()
	defer a.Close()
	var m pb.Release
	var r media.Release
	err := meshnet.ReadMessage(a.stream, maxMessageBytes, &m)
	if err == nil {
		r, err = decodeRelease(&m, len(a.Outgoing))
	}
	if released(r, err); err == nil {
		_, _ = a.stream.Read(make([]byte, 1)) // returns at the end
	}
}

func (a *Arrival) write() {
	for release := a.release; ; {
		step := new(pb.Step)
		select {
		case <-a.ended:
			return
		case <-release:
			step.Release, release = true, nil
		case step.Packet = <-a.packets:
		}
		if meshnet.WriteMessage(a.stream, step) != nil {
			return
		}
	}
}

// Accept returns the connection that another node asks for.
func Accept(stream io.Reader) (Request, error) {
	var m pb.Request
	err := meshnet.ReadMessage(stream, maxStepBytes, &m)
	return Request{mesh.RoomName(m.GetRoom()), mesh.ParticipantID(m.GetParticipant()), m.GetSubscriber()}, err
}

// Departure is the former node's end of a handover.
type Departure struct {
	Connection
	Receive func(packet []byte)           // takes a packet of the client
	Release func() (media.Release, error) // stops all sending; called at most once
}

// Serve answers a request until the stream ends.
func (d *Departure) Serve(stream io.ReadWriter) error {
	err := meshnet.WriteMessage(stream, encodeConnection(&d.Connection))
	for released := false; err == nil; {
		var step pb.Step
		if err = meshnet.ReadMessage(stream, maxStepBytes, &step); len(step.GetPacket()) > 0 {
			d.Receive(step.GetPacket())
		}
		if err != nil || !step.GetRelease() || released {
			continue
		}
		released = true
		var r media.Release
		if r, err = d.Release(); err == nil {
			err = meshnet.WriteMessage(stream, encodeRelease(r))
		}
	}
	return err
}
