package token

// Grant is the "video" claim. Nil pointers stand for the default: use the May methods to read them. The comments of the fields are
// Markdown, and become docs/reference/grants.md.
type Grant struct {
	// Allows `CreateRoom` and `DeleteRoom` for any room, and `room_config` in a request to `/v1/edge`. Without `roomJoin` it also makes the
	// bearer a backend of the calls API, which acts for any user.
	RoomCreate bool `json:"roomCreate,omitempty"`
	// Allows `ListRooms`.
	RoomList bool `json:"roomList,omitempty"`
	// Allows recording. Without `roomJoin` it allows all methods of the Egress service, and listing, stopping and deleting at
	// `/v1/recordings`, for all rooms. With `roomJoin` it allows `/v1/recordings`, and starting and listing recordings, for `room` only.
	RoomRecord bool `json:"roomRecord,omitempty"`
	// Allows moderating `room`: every method of RoomService that `roomCreate` and `roomList` do not cover, those of AgentDispatchService, and `/v1/broadcasts`.
	RoomAdmin bool `json:"roomAdmin,omitempty"`
	// Allows joining `room` with an SDK, by WHIP or by WHEP.
	RoomJoin bool `json:"roomJoin,omitempty"`

	// The name of the one room for which `roomJoin` and `roomAdmin` hold, with at most 256 bytes.
	Room string `json:"room,omitempty"`
	// The room to which `MoveParticipant` and `ForwardParticipant` may send a participant. Both also need `roomAdmin`.
	DestinationRoom string `json:"destinationRoom,omitempty"`

	// Allows publishing audio and video. Default: `true`.
	CanPublish *bool `json:"canPublish,omitempty"`
	// Allows receiving the tracks of others. Default: `true`.
	CanSubscribe *bool `json:"canSubscribe,omitempty"`
	// Allows sending data messages and publishing data tracks. Default: as `canPublish`.
	CanPublishData *bool `json:"canPublishData,omitempty"`
	// Limits `canPublish` to some of `camera`, `microphone`, `screen_share`, `screen_share_audio` and `unknown`. Default: all.
	CanPublishSources []string `json:"canPublishSources,omitempty"`
	// Allows the participant to change its own name, metadata and attributes.
	CanUpdateOwnMetadata *bool `json:"canUpdateOwnMetadata,omitempty"`
	// Allows receiving the metrics that other participants send.
	CanSubscribeMetrics *bool `json:"canSubscribeMetrics,omitempty"`
	// Accepted for LiveKit's SDKs, and without effect.
	CanManageAgentSession *bool `json:"canManageAgentSession,omitempty"`

	// Allows creating, changing, listing and deleting the [ingresses](../apps/ingress.md) of all rooms, and reading their stream keys.
	IngressAdmin bool `json:"ingressAdmin,omitempty"`
	// Hides the participant and its tracks from the others.
	Hidden bool `json:"hidden,omitempty"`
	// Marks the participant as a recorder, so that the others are told that the room is recorded. It does not count towards the room's limit.
	Recorder bool `json:"recorder,omitempty"`
	// Without `room` and `roomJoin` it allows connecting to `/agent` as a worker of LiveKit's Agents framework, which can
	// get a token for any room of its project. A participant with it counts as an agent.
	Agent bool `json:"agent,omitempty"`
}

// MayPublish reports whether sources may be published; by default yes.
func (g *Grant) MayPublish() bool { return g.CanPublish == nil || *g.CanPublish }

// MaySubscribe reports whether sources may be subscribed to; by default yes.
func (g *Grant) MaySubscribe() bool { return g.CanSubscribe == nil || *g.CanSubscribe }

// MayPublishData reports whether data messages may be sent; by default as MayPublish.
func (g *Grant) MayPublishData() bool {
	if g.CanPublishData == nil {
		return g.MayPublish()
	}
	return *g.CanPublishData
}

// MayUpdateOwnMetadata reports whether the participant may change its own name, metadata and attributes; by default no.
func (g *Grant) MayUpdateOwnMetadata() bool {
	return g.CanUpdateOwnMetadata != nil && *g.CanUpdateOwnMetadata
}

// MaySubscribeMetrics reports whether metrics of other participants may be received; by default no.
func (g *Grant) MaySubscribeMetrics() bool {
	return g.CanSubscribeMetrics != nil && *g.CanSubscribeMetrics
}
