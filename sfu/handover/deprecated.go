package handover

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Ask requests the connection on which a participant's client offers.
//
// Deprecated: use Request.Ask.
func Ask(ctx context.Context, stream io.ReadWriteCloser, room mesh.RoomName, id mesh.ParticipantID) (*Arrival, error) {
	return Request{Room: room, Participant: id}.Ask(ctx, stream)
}

// ReadRequest returns the participant that another node asks for.
//
// Deprecated: use Accept, which also says which of its connections is meant.
func ReadRequest(stream io.Reader) (mesh.RoomName, mesh.ParticipantID, error) {
	r, err := Accept(stream)
	return r.Room, r.Participant, err
}
