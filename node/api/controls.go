package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file holds the methods of livekit.RoomService that need Controls.

var errUnimplemented = twirpError("unimplemented", "this server does not implement the method")

func controls(rooms Rooms) (Controls, error) {
	if c, ok := rooms.(Controls); ok {
		return c, nil
	}
	return nil, errUnimplemented
}

// maxTracks is the number of requests that a room keeps for a participant, and therefore the most that one call may contain.
const maxTracks = 4096

func updateSubscriptions(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.UpdateSubscriptionsRequest) (*livekit.UpdateSubscriptionsResponse, error) {
	c, err := controls(rooms)
	if err != nil {
		return nil, err
	}
	room, id, err := roomAndIdentity(in, m)
	if err != nil {
		return nil, err
	}
	sids := requestedTracks(m)
	if len(sids) > maxTracks {
		return nil, invalidArgument(fmt.Errorf("%d tracks are too many, at most %d are allowed: send several requests", len(sids), maxTracks))
	}
	sources := make([]mesh.SourceID, len(sids))
	for i, sid := range sids {
		if sid == "" || len(sid) > mesh.MaxNameLength {
			return nil, invalidArgument(fmt.Errorf("track_sids: number %d is empty or too long", i+1))
		}
		sources[i] = mesh.SourceID(sid)
	}
	return &livekit.UpdateSubscriptionsResponse{}, c.UpdateSubscriptions(ctx, room, id, sources, m.Subscribe)
}

// requestedTracks returns the tracks of both lists in the request. The second one also names their participants, which is not needed: a track's SID
// is unique.
func requestedTracks(m *livekit.UpdateSubscriptionsRequest) []string {
	sids := slices.Clone(m.TrackSids)
	for _, p := range m.ParticipantTracks {
		sids = append(sids, p.GetTrackSids()...)
	}
	return sids
}

func auditSubscriptions(m *livekit.UpdateSubscriptionsRequest) (object, change string) {
	return audit.Participant(m.Room, m.Identity), fmt.Sprintf("subscribe=%s tracks=%d", strconv.FormatBool(m.Subscribe), len(requestedTracks(m)))
}

// maxAhead is how far in the future tokens can be revoked. A later time is probably a mistake, such as milliseconds, and would keep the participant out
// for good.
const maxAhead = 24 * time.Hour

// RevokeNothing is the revoke_token_ts with which RemoveParticipant only disconnects.
const RevokeNothing = 1

type signedKey struct{}

// RequestSigned returns when the token of a request to the server API was issued, by its issuer's clock, or the zero time.
func RequestSigned(ctx context.Context) time.Time {
	at, _ := ctx.Value(signedKey{}).(time.Time)
	return at
}

// revokeTokens executes a RemoveParticipant with revoke_token_ts.
func revokeTokens(ctx context.Context, rooms Rooms, room mesh.RoomName, id mesh.Identity, ts int64) (*livekit.RemoveParticipantResponse, error) {
	c, err := controls(rooms)
	if err != nil {
		return nil, err
	}
	before := time.Unix(ts, 0)
	if ts < 0 || ts > time.Now().Add(maxAhead).Unix() {
		return nil, invalidArgument(fmt.Errorf("revoke_token_ts: %d is not a time of the past or the next day, in seconds since 1970", ts))
	}
	return &livekit.RemoveParticipantResponse{}, c.RevokeTokens(ctx, room, id, before)
}

func auditRemoval(m *livekit.RoomParticipantIdentity) (object, change string) {
	if m.RevokeTokenTs != 0 {
		change = "revoke_token_ts=" + strconv.FormatInt(m.RevokeTokenTs, 10)
	}
	return audit.Participant(m.Room, m.Identity), change
}

// Limits of a PerformRpc. The first two are those in livekit/protocol, utils/data_channel_rpc.go.
const (
	maxRPCPayload     = 15360 // bytes
	defaultRPCTimeout = 10 * time.Second
	maxRPCTimeout     = 2 * time.Minute
)

func performRPC(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.PerformRpcRequest) (*livekit.PerformRpcResponse, error) {
	c, err := controls(rooms)
	if err != nil {
		return nil, err
	}
	if m.DestinationIdentity == "" {
		return nil, invalidArgument(errors.New("destination identity is required"))
	}
	room, id, err := roomAndIdentity(in, &livekit.RoomParticipantIdentity{Room: m.Room, Identity: m.DestinationIdentity})
	if err != nil {
		return nil, err
	}
	call := RPC{Method: m.Method, Payload: m.Payload, Timeout: cmp.Or(time.Duration(m.ResponseTimeoutMs)*time.Millisecond, defaultRPCTimeout)}
	switch {
	case call.Method == "" || len(call.Method) > mesh.MaxNameLength:
		return nil, invalidArgument(errors.New("method is missing or too long"))
	case len(call.Payload) > maxRPCPayload:
		return nil, twirpError("malformed", fmt.Sprintf("the payload has %d bytes, at most %d are allowed", len(call.Payload), maxRPCPayload))
	case call.Timeout > maxRPCTimeout:
		return nil, invalidArgument(fmt.Errorf("response_timeout_ms: at most %d are allowed", maxRPCTimeout.Milliseconds()))
	}
	payload, err := c.PerformRPC(ctx, room, id, call)
	if failed := (*RPCError)(nil); errors.As(err, &failed) {
		return nil, twirpError(rpcStatus(failed.Code), failed.Error())
	}
	return &livekit.PerformRpcResponse{Payload: payload}, err
}

// rpcStatus returns the Twirp code that LiveKit's server has for a failed call (utils/data_channel_rpc.go).
func rpcStatus(code uint32) string {
	switch code {
	case 1501, 1502: // no answer in time
		return "canceled"
	case 1503: // the client is gone
		return "unavailable"
	case 1400: // it has no such method
		return "invalid_argument"
	case 1401: // it is not in the room
		return "not_found"
	case 1402: // the payload is too long
		return "malformed"
	case 1403, 1404: // the client does not support such calls
		return "unimplemented"
	}
	return "internal"
}

// toRoom is a request that concerns two rooms.
type toRoom interface {
	GetRoom() string
	GetIdentity() string
	GetDestinationRoom() string
}

// mayReach requires roomAdmin for the participant's room, and destinationRoom for the other one.
func mayReach[M toRoom](g *token.Grant, m M) bool {
	return isAdmin(g, m) && g.DestinationRoom != "" && g.DestinationRoom == m.GetDestinationRoom()
}

func auditDestination[M toRoom](m M) (object, change string) {
	return audit.Participant(m.GetRoom(), m.GetIdentity()), "to=" + audit.Room(m.GetDestinationRoom())
}

// checkDestination returns the participant and the room to which it is moved or forwarded.
func checkDestination(rooms Rooms, in mesh.Project, m toRoom) (c Controls, room mesh.RoomName, id mesh.Identity, to mesh.RoomName, err error) {
	if c, err = controls(rooms); err != nil {
		return nil, "", "", "", err
	}
	if room, id, err = roomAndIdentity(in, m); err != nil {
		return nil, "", "", "", err
	}
	if to, err = in.ParseRoom(m.GetDestinationRoom()); err != nil {
		return nil, "", "", "", invalidArgument(fmt.Errorf("destination_room: %w", err))
	}
	if to == room {
		return nil, "", "", "", invalidArgument(errors.New("destination room cannot be the same as source room")) // the text of LiveKit's server
	}
	return c, room, id, to, nil
}

func moveParticipant(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.MoveParticipantRequest) (*livekit.MoveParticipantResponse, error) {
	c, room, id, to, err := checkDestination(rooms, in, m)
	if err != nil {
		return nil, err
	}
	return &livekit.MoveParticipantResponse{}, c.MoveParticipant(ctx, room, id, to)
}

func forwardParticipant(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.ForwardParticipantRequest) (*livekit.ForwardParticipantResponse, error) {
	c, room, id, to, err := checkDestination(rooms, in, m)
	if err != nil {
		return nil, err
	}
	return &livekit.ForwardParticipantResponse{}, c.ForwardParticipant(ctx, room, id, to)
}
