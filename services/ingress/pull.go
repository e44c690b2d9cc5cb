package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/services/ingress/internal/input"
)

const (
	// turnTime is how long each node in the order of a vacant pull has to take it. So one of an older release holds nobody up.
	turnTime = 2 * time.Second
	// firstTurnAfter leaves a new pull to the node that was asked for it.
	firstTurnAfter = 3 * time.Second

	minPause, maxPause = time.Second, 30 * time.Second // between two attempts
	// giveUpAfter is how long a live source may be away.
	giveUpAfter = 24 * time.Hour

	// Pulls that are over stay in the list for so long, and are at most so many.
	keepEnded           = 24 * time.Hour
	maxEndedPerProject  = 100
	maxEndedBytesInMesh = 1 << 20
)

// reach returns the addresses from which a project may pull.
func (s *Service) reach(in mesh.Project) input.Options {
	return input.Options{MayReach: dialguard.For(in, s.cfg.Networks).Allows, Dial: s.deps.Dial}
}

// withAdvice adds the way out to the refusal of an address.
func withAdvice(err error) error {
	if errors.Is(err, input.ErrAddress) {
		return fmt.Errorf("%w: name another, or ask the operator to add its network to ingress.networks", err)
	}
	return err
}

// pullers returns the nodes that may pull a URL, in the order of their turns.
func (s *Service) pullers(e *entry) []mesh.NodeID {
	c := s.deps.Cluster
	nodes := slices.Clone(c.Among(s.deps.Room(e.room()).Pin, c.Live()))
	for _, m := range c.Members() {
		if m.Draining {
			nodes = slices.DeleteFunc(nodes, func(id mesh.NodeID) bool { return id == m.ID })
		}
	}
	return cluster.HomesAmong(nodes, e.ID, len(nodes))
}

// startDuePulls takes the pulls that no node has, when it is this node's turn. A node without a quorum may be the one that is cut off.
func (s *Service) startDuePulls(ctx context.Context) {
	now, vacant := time.Now(), map[string]time.Time{}
	for _, e := range s.store.pulls() {
		s.mu.Lock()
		v, running := s.states.Get(e.ID), s.runningLocked(e.ID) != nil
		s.mu.Unlock()
		if running || v != nil && v.Over || !s.deps.Cluster.Quorum() || s.deps.Projects.Current().Admit(e.Project) != nil {
			continue
		}
		since, turn := cmp.Or(s.vacant[e.ID], now), slices.Index(s.pullers(e), s.self)
		if v == nil {
			vacant[e.ID], since = since, since.Add(firstTurnAfter)
		} else {
			vacant[e.ID] = since
		}
		if turn >= 0 && now.Sub(since) >= time.Duration(turn)*turnTime {
			vacant[e.ID] = now.Add(turnTime) // while this node makes sure
			s.pulls.Go(func() {
				if s.isVacant(ctx, e.ID, v) {
					s.startPull(e)
				}
			})
		}
	}
	s.vacant = vacant
}

// isVacant asks other nodes about a pull whose state this node lacks, or whose node it alone may have lost.
func (s *Service) isVacant(ctx context.Context, id string, known *state) bool {
	if known != nil {
		return !known.Running || !s.deps.Cluster.HeardByOthers(ctx, known.Node, id)
	}
	found, _ := s.states.Find(ctx, id)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range found {
		s.states.Take(v.Node, v)
	}
	return len(found) == 0 && ctx.Err() == nil
}

func (s *Service) startPull(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.states.Get(e.ID); s.stopped || s.runningLocked(e.ID) != nil || v != nil && v.Over {
		return
	}
	u, _ := url.Parse(e.info.GetUrl())
	session := s.newSessionLocked(e, strings.ToLower(cmp.Or(u, new(url.URL)).Scheme), netip.Addr{})
	session.beginLocked()
	s.pulls.Go(func() { session.End(session.pull()) })
}

// pull pulls a URL until it is over, or another node is to go on. Only a live source that has delivered once is asked again.
func (s *Session) pull() error {
	service, pause := s.service, wait.Backoff{Min: minPause, Max: maxPause, Jitter: true}
	live, delivered := s.entry.Live, time.Now()
	options := service.reach(s.entry.Project)
	if s.entry.Began != 0 {
		options.Skip = max(0, time.Since(time.UnixMilli(s.entry.Began)))
	}
	for {
		in, err := input.Pull(s.ctx, s.entry.info.GetUrl(), options)
		if err = withAdvice(err); err == nil {
			began := time.Now()
			switch {
			case !isLive(in):
				s.storeSoon(func(e *entry) { e.Began = began.Add(-options.Skip).UnixMilli() })
			case !live:
				live = true
				s.storeSoon(func(e *entry) { e.Live = true })
			}
			err = s.enterAndPublish(s.ctx, func(context.Context) (frame.Input, error) { return in, nil })
			if in.Close(); time.Since(began) > maxPause {
				pause.Reset()
			}
			if s.heard.Load() > began.UnixNano() {
				delivered = time.Now()
			}
		}
		ends := errors.Is(err, io.EOF) && !strings.HasPrefix(s.protocol, "rtsp") // A camera that hangs up is restarting.
		switch {
		case s.ctx.Err() != nil:
			return s.cause()
		case !slices.Contains(service.pullers(s.entry), service.self) && !ends:
			return endDraining
		case !live || ends || errors.Is(err, frame.ErrCodec):
			return err
		case time.Since(delivered) > giveUpAfter:
			return fmt.Errorf("no stream for %s: %s", giveUpAfter, describe(err))
		}
		if errors.Is(err, io.EOF) {
			err = errors.New("the source has ended the stream")
		}
		if s.interrupted(err); !pause.Wait(s.ctx) {
			return s.cause()
		}
	}
}

// isLive reports whether a pulled input goes on without this node, unlike a file.
func isLive(in frame.Input) bool {
	source, ok := in.(interface{ Live() bool })
	return ok && source.Live()
}

// interrupted shows why a pull waits for its next attempt, and logs the first cause of an outage.
func (s *Session) interrupted(cause error) {
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	if s.lost.IsZero() {
		s.lost = time.Now()
		s.service.log.Warn("ingress source lost, pulling it again", "ingress", s.entry.ID, "room", s.entry.room(), "protocol", s.protocol, "err", describe(cause))
	}
	if text := describe(cause) + "; the URL is pulled again"; s.state != nil && s.state.Shown.GetError() != text {
		s.state.Shown.Status, s.state.Shown.Error, s.state.Shown.Tracks = statusError, text, nil
		s.putLocked()
	}
}

// storeSoon stores in the background what the next node needs to go on with a pull. It tries until the session ends.
func (s *Session) storeSoon(edit func(*entry)) {
	change := func(e *entry) (*entry, error) {
		next := *e
		edit(&next)
		return &next, nil
	}
	s.service.pulls.Go(func() {
		for errors.Is(s.service.store.replace(s.ctx, s.entry.ID, change), errNoQuorum) {
			if !wait.For(s.ctx, reviewInterval) {
				return
			}
		}
	})
}

// keepStore stores the ends of this node's pulls, and removes old ones, until ctx ends. What fails is tried again.
func (s *Service) keepStore(ctx context.Context) {
	var swept time.Time
	for wait.For(ctx, reviewInterval) {
		if s.storeEnds(ctx) || time.Since(swept) >= sweepInterval && s.deps.Cluster.Home(recordPrefix) == s.self {
			expired := expiredPulls(s.store.all(), time.Now())
			_ = s.store.rewrite(ctx, func(e *entry) bool { return expired[e.ID] }, remove)
			swept = time.Now()
		}
	}
}

// storeEnds reports whether it has stored the end of a pull.
func (s *Service) storeEnds(ctx context.Context) (stored bool) {
	over := map[string]*livekit.IngressState{}
	s.mu.Lock()
	for _, e := range s.store.pulls() {
		if v := s.states.Get(e.ID); v != nil && v.Over && v.Node == s.self {
			over[e.ID] = v.Shown
		}
	}
	s.mu.Unlock()
	match := func(e *entry) bool { return over[e.ID] != nil && e.Ended == 0 && e.info != nil }
	return len(over) > 0 && s.store.rewrite(ctx, match, func(e *entry) (*entry, error) {
		next, info := *e, proto.CloneOf(e.info)
		next.Ended, info.State = time.Now().Unix(), proto.CloneOf(over[e.ID])
		info.State.Tracks = nil
		return s.store.keys.seal(next, info)
	}) == nil
}

// expiredPulls returns the IDs of the pulls that are over and no longer kept.
func expiredPulls(all []*entry, now time.Time) map[string]bool {
	all = slices.DeleteFunc(slices.Clone(all), func(e *entry) bool { return e.Ended == 0 })
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Or(cmp.Compare(b.Ended, a.Ended), cmp.Compare(a.ID, b.ID)) })
	expired, kept, bytes := map[string]bool{}, map[mesh.Project]int{}, 0
	for _, e := range all {
		if kept[e.Project] == maxEndedPerProject || bytes+e.size() > maxEndedBytesInMesh || now.Sub(time.Unix(e.Ended, 0)) > keepEnded {
			expired[e.ID] = true
		} else {
			kept[e.Project], bytes = kept[e.Project]+1, bytes+e.size()
		}
	}
	return expired
}
