package localroom

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file keeps a participant's profile: name, metadata and attributes. The access token contains the initial profile; the participant
// and the server API may change it. The room keeps the changes, because a participant who reconnects, on this node or another, may use the
// initial token again.

// profile is the state of a request to the room's owner for the participant's earlier profile.
type profile struct {
	requesting bool               // the request is in progress
	changes    []directory.Change // made during the request, to be applied again afterwards
}

// issuedToken is the latest token that the client got for its next connection.
type issuedToken struct {
	issued time.Time
	key    string // API key that signed it
}

// UpdateMetadata implements signal.Session.
func (s *Session) UpdateMetadata(u signal.UpdateMetadata) {
	s.postReady(func() {
		answer := signal.RequestResponse{RequestID: u.RequestID, UpdateMetadata: &u}
		c := directory.Change{Attributes: u.Attributes}
		if u.Name != "" {
			c.Name = &u.Name
		}
		if u.Metadata != "" {
			c.Metadata = &u.Metadata
		}
		if _, err := mesh.CeilingsOfAttributes(u.Attributes); err != nil {
			answer.Reason, answer.Message = signal.RequestNotAllowed, err.Error()
		} else if err = s.updateOwnProfile(c); errors.Is(err, errOwnProfile) || errors.Is(err, errOwnUser) {
			answer.Reason, answer.Message = signal.RequestNotAllowed, err.Error()
		} else if err != nil {
			answer.Reason, answer.Message = signal.RequestLimitExceeded, err.Error()
		}
		if s.conn != nil && (answer.Reason != signal.RequestOK || s.req.Client.Protocol > 14) {
			s.conn.SendRequestResponse(answer)
		}
	})
}

var (
	errOwnProfile = errors.New("the token does not allow the participant to update its own metadata")
	errOwnUser    = errors.New("a participant cannot change its attribute " + mesh.UserAttribute)
)

// updateOwnProfile publishes a change that the participant asks for. It returns errOwnProfile, errOwnUser, or the limit
// in its way.
func (s *seat) updateOwnProfile(c directory.Change) error {
	if !s.record.Permission.CanUpdateMetadata && !s.needsNoGrant(c) {
		return errOwnProfile
	}
	if user, set := c.Attributes[mesh.UserAttribute]; set && user != s.record.Attributes[mesh.UserAttribute] {
		return errOwnUser
	}
	c.Attributes = withAuthor(c.Attributes, false)
	err := s.changeProfile(c)
	if err == nil {
		s.publish()
	}
	return err
}

// mediaAttributes are about a participant's own media. They need no grant, up to maxMediaAttribute bytes each.
var mediaAttributes = []string{mesh.CeilingAttribute, mesh.DirectAttribute, mesh.CodecsAttribute}

const maxMediaAttribute = 32

// needsNoGrant reports whether a change sets only mediaAttributes. SDKs repeat the name and the metadata in each request.
func (s *seat) needsNoGrant(c directory.Change) bool {
	for key, value := range c.Attributes {
		if !slices.Contains(mediaAttributes, key) || len(value) > maxMediaAttribute {
			return false
		}
	}
	return len(c.Attributes) > 0 && (c.Name == nil || *c.Name == s.record.Name) && (c.Metadata == nil || *c.Metadata == s.record.Metadata)
}

// changeProfile applies the parts of the profile that c sets, or none if the record would exceed a limit.
func (s *seat) changeProfile(c directory.Change) error {
	if c.Name == nil && c.Metadata == nil && len(c.Attributes) == 0 {
		return nil
	}
	if err := s.checkRecord(func(p *mesh.Participant) { setProfile(p, c) }); err != nil {
		return err
	}
	if s.profile.requesting {
		s.profile.changes = append(s.profile.changes, c)
	}
	setProfile(&s.record, c)
	s.markGuest()
	s.noteAnswer(c.Attributes[mesh.ConsentAttribute])
	s.record.Profile = s.req.Claims.Profile()
	return nil
}

// setProfile applies the parts of the profile that c sets. An attribute with an empty value is deleted.
func setProfile(p *mesh.Participant, c directory.Change) {
	if c.Name != nil {
		p.Name = *c.Name
	}
	if c.Metadata != nil {
		p.Metadata = *c.Metadata
	}
	merged := map[string]string{}
	maps.Copy(merged, p.Attributes)
	for k, v := range withAuthor(c.Attributes, true) {
		if merged[k] = v; v == "" {
			delete(merged, k)
		}
	}
	p.Attributes = merged
}

// restoreProfile restores the profile that a returning participant had. If this node does not know it, it requests it from the room's owner
// in the background, and sends the client the result.
func (s *Session) restoreProfile() {
	identity, hash := s.record.Identity, s.req.Claims.Profile()
	if p, ok := s.room.handle.Remembered(identity, hash); ok {
		s.applyProfile(p)
		return
	}
	s.profile.requesting = true
	s.room.rooms.wg.Go(func() {
		p, ok := s.room.handle.Recall(context.Background(), identity, hash)
		s.room.post(func() {
			since := s.profile.changes
			s.profile.requesting, s.profile.changes = false, nil
			if s.ended || !ok {
				return
			}
			s.applyProfile(p, since...)
			s.publish()
		})
	})
}

// applyProfile applies an earlier profile, and then the values that the client itself set in its join request, and
// later changes. If all that is too much for a record, the present profile stays.
func (s *Session) applyProfile(p mesh.Participant, later ...directory.Change) {
	present := s.record
	s.record.Name, s.record.Metadata, s.record.Attributes = p.Name, p.Metadata, maps.Clone(p.Attributes)
	s.record.Profile = p.Profile
	dropAgreement(s.record.Attributes, s.req.Attributes)
	stated := map[string]string{regionAttribute: s.regionAttribute()}
	for k, v := range s.req.Attributes {
		if s.req.Claims.Attributes[k] != v {
			stated[k] = v
		}
	}
	c := directory.Change{Attributes: withAuthor(stated, false)}
	if s.req.Metadata != s.req.Claims.Metadata {
		c.Metadata = &s.req.Metadata
	}
	for _, c := range append([]directory.Change{c}, later...) {
		if err := s.changeProfile(c); err != nil {
			s.log.Warn("earlier profile not restored", "err", err)
			s.record = present
			return
		}
	}
}

// markGuest sets mesh.GuestAttribute as the token says, whatever the client or the server API have set.
func (s *seat) markGuest() {
	if s.record.Attributes[mesh.GuestAttribute] = s.req.Claims.Guest; s.req.Claims.Guest == "" {
		delete(s.record.Attributes, mesh.GuestAttribute)
	}
}

// regionAttribute returns the region shown to other participants: the token's, if it sets one, else this node's.
func (s *seat) regionAttribute() string {
	if region := s.req.Attributes[regionAttribute]; region != "" {
		return region
	}
	return string(s.room.rooms.cfg.Region)
}

// nextClaims returns the claims of a token for the client's next connection, with the current permissions and profile.
func (s *Session) nextClaims() token.Claims {
	attributes := maps.Clone(s.record.Attributes)
	if s.req.Attributes[regionAttribute] == "" {
		delete(attributes, regionAttribute) // the next connection may be to another region
	}
	delete(attributes, mesh.RecordingAttribute)
	delete(attributes, mesh.BroadcastAttribute)
	delete(attributes, mesh.RecordedAttribute)
	delete(attributes, mesh.GuestAttribute)
	dropAgreement(attributes, s.req.Claims.Attributes)
	claims := s.req.Claims.WithProfile(s.record.Name, s.record.Metadata, attributes)
	claims.Participant, claims.Rejoins, claims.Version, claims.Moves = "", 0, 0, false
	claims.Node, claims.Edge, claims.Stays = "", "", claims.Stays || s.relocation.done
	claims.SetPin(s.room.state.Meta().Regions) // The next node may not know the room, or may open it anew.
	return claims
}

// keylessRetry is how often a participant whose project has no API key looks for a new one.
const keylessRetry = 10 * time.Second

// needsToken reports whether the client's token is old, or the key that has signed it was removed.
func (s *Session) needsToken(now time.Time) bool {
	age := now.Sub(s.token.issued)
	if s.token.key == "" {
		return age > keylessRetry
	}
	return age > tokenRefresh || s.room.rooms.deps.Keys()[s.token.key] == ""
}

// mint signs the client's next token. If the claims that a node adds make it too long, it leaves out the profile.
func (s *Session) mint(key, secret string, claims token.Claims, end, now time.Time) (string, error) {
	if jwt, err := token.MintUntil(key, secret, claims, end, now); err == nil {
		return jwt, nil
	}
	s.room.post(s.keepProfile)
	claims.Name, claims.Metadata, claims.Attributes = "", "", nil
	return token.MintUntil(key, secret, claims, end, now)
}

// keepProfile has the room remember the profile after the participant has left, although it has not changed.
func (s *seat) keepProfile() {
	if s.record.Profile == 0 {
		s.record.Profile = s.req.Claims.Profile()
		s.publish()
	}
}

// refreshToken sends the client a token for its next connection.
func (s *Session) refreshToken() {
	s.token.issued = time.Now()
	claims := s.nextClaims()
	claims.Participant, claims.Rejoins, claims.Version, claims.Moves = s.record.ID, s.messages.rejoins, s.record.Version, s.askedToMove
	claims.Node, claims.Edge = s.room.rooms.cfg.Node, s.edge()
	if s.arriving() { // no other node will get this version unless the client's media arrives here
		claims.Version = s.req.Claims.Version
	}
	key, secret := s.room.rooms.deps.Keys().SignerFor(claims.Project, claims.APIKey)
	if s.token.key = key; key == "" {
		return // Its project has no key now. The participant stays, but cannot connect again.
	}
	end := claims.Renew(s.token.issued)
	jwt, err := s.mint(key, secret, claims, end, s.token.issued)
	if err != nil {
		s.log.Error("token not refreshed", "err", err)
		return
	}
	s.conn.SendRefreshToken(jwt)
}
