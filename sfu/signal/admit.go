package signal

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// minProtocol is the oldest supported protocol version, the first with sync-stream IDs.
const minProtocol = 9

// stayParameter is the query parameter by which a client says that it has chosen this node's region, and does not want to move to a nearer one.
const stayParameter = "meridian_stay"

var (
	errRevoked        = unauthorized(token.ErrRevoked.Error())
	errRevokedUndated = unauthorized(token.ErrRevoked.Error() + ": it does not say when it was issued: set nbf in new tokens")
)

func unauthorized(text string) error { return &RefusedError{http.StatusUnauthorized, text} }
func badRequest(text string) error   { return &RefusedError{http.StatusBadRequest, text} }

// admit parses a join request and checks everything that does not depend on the room. The error is a *RefusedError.
func (s *Server) admit(r *http.Request, rt route) (JoinRequest, error) {
	claims, err := s.verify(r) // A revoked token is refused last: the answer to a resume depends on the request.
	if err != nil {
		return JoinRequest{}, err
	}
	j := JoinRequest{Claims: claims, RemoteAddr: s.cfg.ClientAddr(r)}
	q := r.URL.Query()
	if q.Get("publish") != "" { // It would make any number of participants of one token.
		return j, badRequest("the parameter publish is not supported: give each connection a token with its own identity")
	}
	claims.Stays = claims.Stays || q.Get(stayParameter) == "1"
	switch wrapped := q.Get("join_request"); {
	case wrapped != "":
		msg, err := decodeJoinRequest(wrapped)
		if err == nil {
			err = j.fromJoinRequest(msg)
		}
		if err != nil {
			return j, badRequest("join_request: " + err.Error())
		}
	case rt.v1:
		return j, badRequest("join_request is required")
	default:
		if err := j.fromQuery(q); err != nil {
			return j, badRequest(err.Error())
		}
		if rt.validate && !q.Has("protocol") { // backends and health checks ask about the token alone
			j.Client.Protocol = minProtocol
		}
	}
	j.Client.fillFromUserAgent(r.UserAgent())
	return j, cmp.Or(s.checkRevocation(claims), j.validate())
}

// Admit checks the access token of a client that joins without this package's protocol, as by WHIP. The error is a *RefusedError.
func (s *Server) Admit(r *http.Request) (JoinRequest, error) {
	claims, err := s.authenticate(r)
	if err != nil {
		return JoinRequest{}, err
	}
	j := JoinRequest{Claims: claims, RemoteAddr: s.cfg.ClientAddr(r)}
	j.Client.Protocol = minProtocol
	j.Client.fillFromUserAgent(r.UserAgent())
	return j, j.validate()
}

// authenticate returns the claims of a request's token, if that allows joining and is not revoked.
func (s *Server) authenticate(r *http.Request) (*token.Claims, error) {
	claims, err := s.verify(r)
	if err != nil {
		return nil, err
	}
	return claims, s.checkRevocation(claims)
}

func (s *Server) verify(r *http.Request) (*token.Claims, error) {
	raw, ok := token.FromRequest(r)
	if !ok {
		return nil, unauthorized("permissions denied: no access token")
	}
	claims, err := token.Verify(s.keys(), raw, time.Now())
	if err != nil {
		return nil, unauthorized(err.Error())
	}
	if !claims.Grant.RoomJoin {
		return nil, unauthorized("permissions denied: no permissions to access the room: the token lacks roomJoin")
	}
	return claims, nil
}

func (s *Server) checkRevocation(c *token.Claims) error {
	switch {
	case s.cfg.Revoked == nil || !s.cfg.Revoked(c):
		return nil
	case c.NotBefore.IsZero():
		return errRevokedUndated
	}
	return errRevoked
}

// Deny takes permissions from the request and its claims.
func (j *JoinRequest) Deny(d mesh.Denial) {
	before := j.Permission
	j.Denied, j.Claims, j.Permission = d, j.Claims.Without(d), j.Permission.Without(d)
	if before.CanUpdateMetadata && !j.Permission.CanUpdateMetadata {
		j.applyClientProfile()
	}
}

// validate checks names and limits, and derives the identity, permissions and profile from the token and the request.
func (j *JoinRequest) validate() error {
	if j.Client.Protocol < minProtocol {
		return badRequest("unsupported protocol version: at least 9 is required")
	}
	var err error
	if j.Claims.Grant.Room == "" {
		return badRequest("no room name: the token lacks room")
	}
	if j.Room, err = j.Claims.Project.ParseRoom(j.Claims.Grant.Room); err != nil {
		return badRequest(err.Error())
	}
	if raw := j.Claims.RoomConfig; len(raw) > 0 {
		if j.RoomConfig, err = readRoomConfig(raw, j.Room); err != nil {
			return badRequest("the token's roomConfig: " + err.Error())
		}
	}
	if j.Claims.RoomPreset != "" {
		return badRequest("the token's roomPreset: this server has no presets; put the settings in roomConfig")
	}
	if j.Claims.Identity == "" {
		return badRequest("identity cannot be empty: the token lacks sub")
	}
	j.Identity = j.Claims.Identity
	j.Permission = j.Claims.Permission()
	if _, err = mesh.ParseIdentity(string(j.Identity)); err != nil {
		return badRequest(err.Error())
	}
	if len(j.ParticipantID) > maxIDBytes {
		return badRequest("participant ID is too long")
	}
	if j.Reconnect && j.ParticipantID == "" {
		j.Reconnect = false // nothing to resume: LiveKit's server treats it as an ordinary join too
	}
	j.applyClientProfile()
	if err = checkProfile(j.Claims.Name, j.Metadata, j.Attributes); err != nil {
		var limit *limitError
		errors.As(err, &limit)
		return badRequest(limit.what + " is too long")
	}
	if _, err = mesh.CeilingsOfAttributes(j.Attributes); err != nil {
		return badRequest(err.Error())
	}
	return nil
}

// applyClientProfile lets the client's own metadata and attributes override the token's, if the token permits that. Empty values are
// ignored, and the user stays the token's.
func (j *JoinRequest) applyClientProfile() {
	metadata, attributes := j.Metadata, j.Attributes
	j.Metadata, j.Attributes = j.Claims.Metadata, maps.Clone(j.Claims.Attributes)
	if !j.Permission.CanUpdateMetadata {
		return
	}
	if metadata != "" {
		j.Metadata = metadata
	}
	for k, v := range attributes {
		if v == "" || k == mesh.UserAttribute {
			continue
		}
		if j.Attributes == nil {
			j.Attributes = make(map[string]string, len(attributes))
		}
		j.Attributes[strings.Clone(k)] = strings.Clone(v) // cloned so that the map does not keep the whole request in memory
	}
}
