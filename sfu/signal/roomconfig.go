package signal

import (
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/livekit/protocol/livekit"

	agents "github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// readRoomConfig decodes the room settings in a token, which apply if the participant is the first in the room. It refuses settings for
// features that this server does not have, so that applications do not rely on them. Of the tags only the pin and the ceilings count: no method of
// the server API searches by them. The Joiner reads egress.
//
// The grants need no such check. Those for services that this server does not have (canManageAgentSession, and the claims
// sip, agent, inference and observability) only permit calls that are answered with "unimplemented".
func readRoomConfig(raw []byte, room mesh.RoomName) (mesh.Room, error) {
	var c livekit.RoomConfiguration
	if string(raw) == "null" {
		return mesh.Room{}, nil
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, &c); err != nil { // newer SDKs send more fields
		return mesh.Room{}, errors.New("cannot be decoded: " + err.Error())
	}
	if c.GetName() != "" && c.GetName() != room.Local() {
		return mesh.Room{}, errors.New("name: this server has no named configurations; leave it out")
	}
	if len(c.GetMetadata()) > mesh.MaxMetadataBytes {
		return mesh.Room{}, errors.New("metadata is too long")
	}
	sentFor, err := agentsText(c.GetAgents())
	if err != nil {
		return mesh.Room{}, err
	}
	pin, err := mesh.PinOfTags(c.GetTags())
	if err != nil {
		return mesh.Room{}, err
	}
	ceilings, err := mesh.CeilingsOfTags(c.GetTags())
	if err != nil {
		return mesh.Room{}, err
	}
	return mesh.Room{
		Agents: sentFor, Regions: pin, Ceilings: ceilings,
		Name: room, Metadata: c.GetMetadata(), MaxParticipants: c.GetMaxParticipants(),
		EmptyTimeout:     time.Duration(c.GetEmptyTimeout()) * time.Second,
		DepartureTimeout: time.Duration(c.GetDepartureTimeout()) * time.Second,
		MinPlayoutDelay:  time.Duration(c.GetMinPlayoutDelay()) * time.Millisecond,
		MaxPlayoutDelay:  time.Duration(c.GetMaxPlayoutDelay()) * time.Millisecond,
		SyncStreams:      c.GetSyncStreams(),
	}, nil
}

// agentsText returns the agents in a token for the room's record.
func agentsText(list []*livekit.RoomAgentDispatch) (string, error) {
	if len(list) == 0 {
		return "", nil
	}
	l, err := agents.Closed(list, time.Now())
	if err != nil {
		return "", errors.New("agents: " + err.Error())
	}
	return l.Text()
}
