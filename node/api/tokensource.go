package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const maxTokenRequest = 64 << 10 // bytes

// TokenResponse is the answer of POST /v1/edge: the response that LiveKit SDKs expect from a TokenSource, and the ranked edges.
type TokenResponse struct {
	ServerURL        string `json:"server_url"`
	ParticipantToken string `json:"participant_token"`
	Edges            []Edge `json:"edges"`         // best first; ServerURL is the first one's
	Why              *Why   `json:"why,omitempty"` // only with ?explain=1

	Client ClientNetwork `json:"client,omitzero"`
}

// ClientNetwork is the part of ClientPlace that needs no attribution.
type ClientNetwork struct {
	Network string `json:"network"`
}

// tokenSource chooses the edge for a participant who is about to join, and signs an access token.
//
// With TokensClosed the request needs an access token for the room. The new one has the same grants, identity and expiry. If the given token has no
// identity, the request may choose one that is nobody else's. Name, metadata and attributes may differ only if the given token allows updating them, and the configuration of the
// room only if it allows creating rooms.
func (a *API) tokenSource(w http.ResponseWriter, r *http.Request) {
	raw, hasToken := token.Bearer(r)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxTokenRequest))
	if err != nil {
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			a.refuse(w, httpapi.New(http.StatusRequestEntityTooLarge, "the request is too large", "keep it under 64 KiB"))
		} else {
			a.refuse(w, httpapi.New(http.StatusBadRequest, "the request is incomplete", "send it again"))
		}
		return
	}
	req, err := parseTokenRequest(body)
	if err == nil {
		err = fieldsOf((*livekit.TokenSourceRequest)(nil).ProtoReflect().Descriptor()).CheckJSON(w.Header(), body)
	}
	if err != nil {
		a.refuse(w, err)
		return
	}
	q, ok := a.edgeQuery(w, r)
	if !ok {
		a.metrics.tokens.WithLabelValues("invalid").Inc()
		return
	}
	var claims *token.Claims
	use := token.Route
	if a.cfg.TokenPolicy == TokensOpen {
		claims, use = openClaims(req), token.Obtain
		if given, err := a.verify(raw); err == nil { // a valid token has the same effect as with TokensClosed
			if permitted, bad := closedClaims(req, given); bad == nil {
				claims, use = permitted, token.Route
			} else if given.Project != mesh.DefaultProject { // Its bearer does not want a room of the default project.
				a.refuse(w, bad)
				return
			}
		}
	} else {
		if !hasToken {
			a.refuse(w, httpapi.New(http.StatusUnauthorized, "an access token is required",
				"send one that allows joining the room as 'Authorization: Bearer …', created by your application or by 'meridian token'"))
			return
		}
		claims, err = a.verify(raw)
		if err != nil {
			err = httpapi.New(http.StatusUnauthorized, err.Error(), "create a new token with a key of this mesh, as 'meridian token' does")
		} else {
			claims, err = closedClaims(req, claims)
		}
	}
	if err == nil {
		err = a.admit(w, claims.Project)
	}
	if err == nil {
		err = q.setRoom(claims)
	}
	if err == nil {
		err = a.mayRoute(r.Context(), claims, use)
	}
	if err != nil {
		a.refuse(w, err)
		return
	}
	a.grant(w, r, q, claims)
}

// grant answers with the edges for a query, and a token with the claims.
func (a *API) grant(w http.ResponseWriter, r *http.Request, q EdgeQuery, claims *token.Claims) {
	now := time.Now()
	claims.Stays = claims.Stays || q.Region != ""
	list := a.rank(r, q)
	if list.Refusal != nil {
		a.refuse(w, pinRefusal(w, list.Refusal))
		return
	}
	edges := edgesOf(list)
	if len(edges) == 0 {
		a.metrics.tokens.WithLabelValues("failed").Inc()
		w.Header().Set("Retry-After", "2")
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "no edge is healthy", "try again in a moment; GET /readyz lists this node's problems"))
		return
	}
	end := now.Add(a.cfg.TokenTTL)
	if !claims.Expires.IsZero() && claims.Expires.Before(end) {
		end = claims.Expires // also if it has passed: tokens are accepted for token.Leeway after their end
	}
	key, secret := a.deps.Keys().SignerFor(claims.Project, cmp.Or(claims.APIKey, a.cfg.SigningKey))
	signed, err := token.MintUntil(key, secret, *claims, end, now)
	if err != nil {
		a.metrics.tokens.WithLabelValues("failed").Inc()
		a.log.Warn("token cannot be signed", "room", claims.Room(), "err", err)
		httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "the token cannot be signed", "send less metadata, attributes and room configuration"))
		return
	}
	a.metrics.tokens.WithLabelValues("issued").Inc()
	httpapi.WriteJSON(w, http.StatusCreated, TokenResponse{
		ServerURL: edges[0].URL, ParticipantToken: signed, Edges: edges, Why: list.Why, Client: ClientNetwork{list.Client.Network},
	})
}

// admit returns the refusal of a request whose project is not served now.
func (a *API) admit(w http.ResponseWriter, p mesh.Project) error {
	err := a.deps.Admit(p)
	if e, ok := errors.AsType[*httpapi.Error](err); ok && e.Status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	return err
}

// mayRoute refuses a token with which nobody could join now.
func (a *API) mayRoute(ctx context.Context, c *token.Claims, use token.Use) error {
	switch err := a.deps.Allows(ctx, c, use); {
	case err == nil:
		return nil
	case errors.Is(err, ErrUnavailable):
		return httpapi.New(http.StatusServiceUnavailable, "not admitted yet: "+err.Error(), "try again in a moment")
	default:
		return httpapi.New(http.StatusForbidden, "not admitted: "+err.Error(), "choose another participant_identity, or get a new token by starting or accepting a call")
	}
}

// refuse counts a request that gets no token, and answers it.
func (a *API) refuse(w http.ResponseWriter, err error) {
	e, result := requestError(err), "invalid"
	if e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden {
		result = "refused"
	}
	a.metrics.tokens.WithLabelValues(result).Inc()
	httpapi.JSON.Write(w, e)
}

// tokenRequest is a validated TokenSourceRequest. Fields that the request does not have are empty.
type tokenRequest struct {
	room       string // in the project of the token
	identity   mesh.Identity
	name       string
	metadata   string
	attributes map[string]string
	roomConfig *livekit.RoomConfiguration // nil: none
}

// parseTokenRequest parses the JSON of a request, with field names in snake case or camel case. An empty body is valid.
func parseTokenRequest(body []byte) (*tokenRequest, error) {
	var m livekit.TokenSourceRequest
	if len(body) > 0 {
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: 50}).Unmarshal(body, &m); err != nil {
			return nil, httpapi.New(http.StatusBadRequest, "the request is not valid JSON of a token request", `send an object like {"room_name":"…","participant_identity":"…"}`)
		}
	}
	req := &tokenRequest{name: m.GetParticipantName(), metadata: m.GetParticipantMetadata(), attributes: m.GetParticipantAttributes()}
	maps.DeleteFunc(req.attributes, func(_, value string) bool { return value == "" }) // an empty value means no attribute
	var err error
	if req.room = m.GetRoomName(); req.room != "" {
		if _, err = mesh.DefaultProject.ParseRoom(req.room); err != nil { // All projects have the same rules.
			return nil, httpapi.New(http.StatusBadRequest, err.Error(), "choose another room_name")
		}
	}
	if s := m.GetParticipantIdentity(); s != "" {
		if req.identity, err = mesh.ParseIdentity(s); err != nil {
			return nil, httpapi.New(http.StatusBadRequest, err.Error(), "choose another participant_identity")
		}
	}
	if err := checkLimits(req.name, req.metadata, req.attributes); err != nil {
		return nil, httpapi.New(http.StatusBadRequest, err.Error(), "send less")
	}
	if !isEmptyMessage(m.GetRoomConfig().ProtoReflect()) {
		if !isEmptyMessage(m.GetRoomConfig().GetEgress().ProtoReflect()) {
			return nil, httpapi.New(http.StatusBadRequest, "room_config.egress: clients may not choose where a room is recorded to", "leave it out; your backend can sign it into the token")
		}
		if _, err := roomAgents(m.GetRoomConfig().GetAgents()); err != nil {
			return nil, httpapi.New(http.StatusBadRequest, "room_config."+asTwirpError(err).Text, "send less")
		}
		req.roomConfig = m.GetRoomConfig()
	}
	return req, nil
}

// isEmptyMessage reports whether a message has no content. Native client SDKs send all known submessages, even empty ones.
func isEmptyMessage(m protoreflect.Message) bool {
	blank := true
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.IsMap() || field.Message() == nil:
			blank = false // Range skips zero values
		case field.IsList():
			for i := range v.List().Len() {
				blank = blank && isEmptyMessage(v.List().Get(i).Message())
			}
		default:
			blank = isEmptyMessage(v.Message())
		}
		return blank
	})
	return blank
}

// roomConfigJSON encodes the configuration of a room for a token. nil stays nil.
func roomConfigJSON(c *livekit.RoomConfiguration) json.RawMessage {
	if c == nil {
		return nil
	}
	b, _ := protojson.Marshal(c) // fails only for invalid UTF-8, which JSON cannot contain
	return b
}

// hasRoomConfig reports whether the token already contains the requested configuration of the room.
func hasRoomConfig(c *token.Claims, asked *livekit.RoomConfiguration) bool {
	var own livekit.RoomConfiguration
	err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(c.RoomConfig, &own)
	return err == nil && proto.Equal(&own, asked)
}

// openClaims returns the claims of a token for anyone, with TokensOpen.
func openClaims(req *tokenRequest) *token.Claims {
	yes := true
	c := &token.Claims{
		Identity: req.identity, Name: req.name, Metadata: req.metadata, Attributes: req.attributes, RoomConfig: roomConfigJSON(req.roomConfig),
		Grant: token.Grant{RoomJoin: true, Room: req.room, CanUpdateOwnMetadata: &yes},
	}
	if c.Identity == "" {
		c.Identity = mesh.Identity(mesh.NewID("guest-"))
	}
	if c.Grant.Room == "" {
		c.Grant.Room = mesh.NewID("room-")
	}
	return c
}

// closedClaims returns the claims of the given token with the changes that the request asks for. It fails if the token does not permit them.
func closedClaims(req *tokenRequest, given *token.Claims) (*token.Claims, error) {
	forbid := func(text, hint string) (*token.Claims, error) {
		return nil, httpapi.New(http.StatusForbidden, text, hint)
	}
	c := given.Clone()
	if !c.Grant.RoomJoin {
		return forbid("the token does not allow joining a room", "create one with roomJoin and the room's name")
	}
	if _, err := c.Project.ParseRoom(c.Grant.Room); err != nil {
		return forbid("the token has no valid room name", "create one with roomJoin and the room's name")
	}
	if req.room != "" && req.room != c.Grant.Room {
		return forbid(fmt.Sprintf("the token is for room %.64q, not %.64q", c.Grant.Room, req.room), "request the token's room, or create a token for this one")
	}
	switch {
	case c.Identity == "":
		c.Identity, c.Guest = cmp.Or(req.identity, mesh.Identity(mesh.NewID("guest-"))), mesh.NewID("GU_")
	case req.identity != "" && req.identity != c.Identity:
		return forbid(fmt.Sprintf("the token is for participant %.64q, not %.64q", c.Identity, req.identity), "request the token's identity or none, or create a token for this one")
	}
	if _, err := mesh.ParseIdentity(string(c.Identity)); err != nil {
		return forbid("the token has no valid identity", "create one with an identity of at most 256 bytes")
	}
	named := req.name != "" && req.name != c.Name
	if given.Identity == "" && given.Name == "" { // a token without identity lets its bearer choose the name too
		c.Name, named = req.name, false
	}
	changed := named || req.metadata != "" && req.metadata != c.Metadata ||
		len(req.attributes) > 0 && !maps.Equal(req.attributes, c.Attributes)
	if changed {
		if !c.Grant.MayUpdateOwnMetadata() {
			return forbid("the token does not allow choosing name, metadata or attributes", "leave them out, or create a token with canUpdateOwnMetadata")
		}
		if req.name != "" {
			c.Name = req.name
		}
		if req.metadata != "" {
			c.Metadata = req.metadata
		}
		if len(req.attributes) > 0 {
			c.Attributes = maps.Clone(req.attributes)
			delete(c.Attributes, mesh.UserAttribute) // The client may neither choose its user nor drop it.
			if user := given.Attributes[mesh.UserAttribute]; user != "" {
				c.Attributes[mesh.UserAttribute] = user
			}
		}
	}
	if req.roomConfig != nil && !hasRoomConfig(c, req.roomConfig) {
		if !c.Grant.RoomCreate {
			return forbid("the token does not allow configuring the room", "leave room_config out, or create a token with roomCreate")
		}
		c.RoomConfig = roomConfigJSON(req.roomConfig)
		c.KeepTags(given, mesh.PinTag, mesh.SubscriberCeilingTag, mesh.PublisherCeilingTag) // The client may not lift these.
	}
	return c, nil
}

// checkLimits returns an error if a value exceeds its limit in package mesh.
func checkLimits(name, metadata string, attributes map[string]string) error {
	if len(name) > mesh.MaxNameLength {
		return fmt.Errorf("the name has %d bytes, at most %d are allowed", len(name), mesh.MaxNameLength)
	}
	if len(metadata) > mesh.MaxMetadataBytes {
		return fmt.Errorf("the metadata has %d bytes, at most %d are allowed", len(metadata), mesh.MaxMetadataBytes)
	}
	if total := mesh.AttributesBytes(attributes); total > mesh.MaxAttributesBytes {
		return fmt.Errorf("the attributes have %d bytes, at most %d are allowed", total, mesh.MaxAttributesBytes)
	}
	_, err := mesh.CeilingsOfAttributes(attributes)
	return err
}
