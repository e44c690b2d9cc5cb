package ingress

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

const (
	// contestTimeout is how long a new connection waits for the node of the present one. Then it replaces that.
	contestTimeout = 700 * time.Millisecond
	// sendingWithin is how fresh the media of a connection is that still has its encoder.
	sendingWithin = time.Second
	// startsWithin is how long a new connection counts as sending before its first media.
	startsWithin = 4 * time.Second
)

// WHIP is the Protocol of an encoder that needs the key of a WHIP ingress. All others need that of an RTMP ingress.
const WHIP = "whip"

// Encoder is who asks to publish.
type Encoder struct {
	Protocol string
	Key      string
	Addr     netip.Addr
}

// Check returns who an encoder would be in which room, and changes no state. Its errors are *httpapi.Error, or a *project.Refusal.
func (s *Service) Check(ctx context.Context, enc Encoder) (participant.Request, error) {
	e, err := s.authorize(ctx, enc)
	if err != nil {
		return participant.Request{}, err
	}
	return e.request(enc.Protocol, enc.Addr), nil
}

// Open returns the session of a new connection. Its errors are those of Check, which the state then shows, and that of a second encoder.
func (s *Service) Open(ctx context.Context, enc Encoder) (*Session, error) {
	e, err := s.authorize(ctx, enc)
	if err == nil {
		err = s.contest(ctx, e)
	}
	if err != nil {
		if s.metrics.refused(err); e != nil {
			s.noteRefusal(e, err)
		}
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newSessionLocked(e, enc.Protocol, enc.Addr), nil
}

// authorize returns the ingress of a key, also if that may not be used now.
func (s *Service) authorize(ctx context.Context, enc Encoder) (*entry, error) {
	if err := s.awaitCurrent(ctx); err != nil {
		return nil, err
	}
	e := s.store.withKey(enc.Key)
	if e != nil && (s.deps.Projects.Current().Of(e.Project).State.Gone() || (enc.Protocol == WHIP) != (e.info.GetInputType() == livekit.IngressInput_WHIP_INPUT)) {
		e = nil
	}
	switch {
	case !s.guesses.allow(enc, e != nil, time.Now()):
		return nil, errGuessing
	case e == nil:
		return nil, errWrongKey
	case !e.enabled():
		return e, errDisabled
	case e.info.GetRoomName() == "":
		return e, errNoRoom
	}
	return e, s.deps.Projects.Current().Admit(e.Project)
}

// contest decides between two connections with one key. The newer one wins, because an encoder that reconnects leaves one behind that looks
// alive. But a connection that has won so keeps the key while it gets media, or two live encoders would take turns.
func (s *Service) contest(ctx context.Context, e *entry) error {
	s.mu.Lock()
	holder := s.runningLocked(e.ID)
	s.mu.Unlock()
	if holder == nil || !holder.Successor {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer func() { cancel(); watching.Wait() }()
	watching.Go(func() { // The link to a node that has just failed tells that sooner than the request.
		for wait.For(ctx, 20*time.Millisecond) {
			if !s.deps.Cluster.Alive(holder.Node) {
				cancel()
			}
		}
	})
	if sending, err := s.sending.Call(ctx, holder.Node, &e.ID); err == nil && *sending {
		return errKeyInUse
	}
	return nil
}

// answerSending reports whether an ingress gets media on this node. If so, its state names the second encoder.
func (s *Service) answerSending(_ context.Context, _ mesh.NodeID, id *string) (*bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for session := range s.sessions {
		if session.entry.ID == *id && session.state != nil && session.ctx.Err() == nil && time.Since(time.Unix(0, session.heard.Load())) < sendingWithin {
			if session.contested = time.Now(); session.state.Shown.GetError() != describe(errKeyInUse) {
				session.state.Shown.Error = describe(errKeyInUse)
				session.putLocked()
			}
			return new(true), nil
		}
	}
	return new(false), nil
}

// checkPin refuses an encoder whose media would pass through this node although its room is pinned elsewhere.
func (s *Service) checkPin(e *entry) error {
	if pin := s.deps.Room(e.room()).Pin; !s.deps.Cluster.Inside(pin, s.self) {
		return fmt.Errorf("the room is pinned to %s, and node %s is outside: send to %s", pin, s.self, s.pushURL(e))
	}
	return nil
}
