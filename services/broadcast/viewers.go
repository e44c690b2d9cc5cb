package broadcast

import (
	"context"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the requests of viewers, and those of the rooms about them.

// Look returns the status of a code's link. It calls mayFind before it asks other nodes for a link that this one does not know, and returns its error.
func (s *Service) Look(ctx context.Context, code string, mayFind func() error) (*Status, error) {
	if len(code) != codeLength {
		return nil, errNoLink
	}
	e, err := s.find(ctx, idOf(strings.ToUpper(code)), mayFind)
	if err != nil {
		return nil, err
	}
	return s.status(ctx, e), nil
}

// Report notes a viewer who plays HLS or waits for it, by the number that the viewer has drawn. It does not block.
func (s *Service) Report(l *Link, number uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.cached[l.ID]; e != nil && len(e.reports) < 2*maxSampled {
		e.reports = append(e.reports, number)
		s.refreshLocked(e)
	}
}

// Reserve gets a new viewer a place for WebRTC, and returns the claims of its token.
func (s *Service) Reserve(ctx context.Context, status *Status) (*token.Claims, error) {
	if err := status.refusal(); err != nil { // A rush ends here once the places are gone.
		return nil, err
	}
	l, yes, no := status.Link, true, false
	c := &token.Claims{
		Project: l.Room.Project(), Identity: mesh.Identity(mesh.NewID("viewer-")), Kind: mesh.ViewerKind, Expires: time.Now().Add(time.Minute),
		Attributes: map[string]string{mesh.ViewerAttribute: l.ID},
		Grant:      token.Grant{RoomJoin: true, Room: l.Room.Local(), Hidden: true, CanSubscribe: &yes, CanPublish: &no, CanPublishData: &no},
	}
	return c, s.Admit(ctx, c)
}

// refusal returns why a new viewer gets no place, or nil.
func (s *Status) refusal() error {
	switch {
	case s.State == Ended:
		return errEnded
	case s.State != Live:
		return errNotLive
	case !s.Free:
		return errFull
	}
	return nil
}

// LinkOf returns the ID of the link with which the bearer of a token watches, or "" if it is no viewer.
func LinkOf(c *token.Claims) string {
	if c.Kind != mesh.ViewerKind {
		return ""
	}
	return c.Attributes[mesh.ViewerAttribute]
}

// Admit returns why a viewer may not join. Its token outlasts its place, so each join takes one, unless the viewer still has it.
func (s *Service) Admit(ctx context.Context, c *token.Claims) error {
	e, err := s.find(ctx, LinkOf(c), func() error { return nil })
	if err != nil {
		return err
	}
	if e.room != c.Room() { // A project can sign any attribute.
		return errNoLink
	}
	a, err := s.ask(ctx, e, question{Take: c.Identity})
	switch {
	case err != nil:
		return unavailable("the node that gives out the places does not answer")
	case a.Taken:
		return nil
	case a.Status.State == Live:
		return errFull
	}
	return a.Status.refusal()
}

// Ended reports whether the link of a viewer in a room has ended. It does not block. Calling it keeps the link's station running.
func (s *Service) Ended(c *token.Claims) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.cached[LinkOf(c)]
	if e == nil { // The station removes the viewer.
		return false
	}
	s.refreshLocked(e)
	return e.link.ended(time.Now())
}
