package ingress

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const (
	reviewInterval = time.Second
	sweepInterval  = time.Minute
	// lastWordsTimeout is how long a node that stops waits for the others to learn that its sessions have ended.
	lastWordsTimeout = time.Second
)

// Service is a node's part in the ingresses of its mesh. It is safe for concurrent use.
type Service struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	self    mesh.NodeID
	metrics *metrics

	store       *store
	listeners   listeners
	guesses     *guessLimiter
	refusals    logonce.Problems
	handshakes  logonce.Problems // apart, so that port scans do not crowd out the refusals of keys
	transcoders chan struct{}    // has an element for each session that transcodes video
	sending     *cluster.Method[string, bool]
	toReview    chan struct{}
	pulls       sync.WaitGroup
	vacant      map[string]time.Time // owned by Run; since when nobody pulls a URL, by ID

	mu       sync.Mutex
	states   *cluster.Records[state] // guarded by mu, like all below
	sessions map[*Session]struct{}
	stopped  bool
}

// New returns a service, and binds its ports. Call it before the network runs.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (_ *Service, err error) {
	s := &Service{
		cfg: cfg, deps: deps, log: log, self: deps.Cluster.Self(), guesses: newGuessLimiter(), transcoders: make(chan struct{}, deps.Transcoders),
		toReview: make(chan struct{}, 1), sessions: map[*Session]struct{}{}, vacant: map[string]time.Time{},
	}
	service := deps.Cluster.Service("ingress", cluster.Limits{RequestBytes: 1 << 20, AnswerBytes: 1 << 20, Parallel: 1024})
	s.states = cluster.NewRecords(service, "states", cluster.RecordsConfig[state]{
		Lock: &s.mu, Copies: 2, PerPeer: 1 << 16, Head: (*state).head, Replaces: (*state).replaces, Changed: s.stateChangedLocked, Inherit: s.inheritLocked,
		Readers: func(*state) []mesh.NodeID { return deps.Cluster.Live() },
	})
	s.sending = cluster.NewMethod(service, "sending", contestTimeout, s.answerSending)
	if s.store, err = newStore(&s.deps, service, s.toReview); err != nil {
		return nil, fmt.Errorf("ingress: %w", err)
	}
	if s.metrics, err = newMetrics(s, reg); err != nil {
		return nil, fmt.Errorf("ingress: %w", err)
	}
	deps.Projects.Watch(func(*project.Set) { wait.Wake(s.toReview) })
	if err := s.listeners.bind(&cfg, deps.Listen); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close releases the ports of a service that will not run.
func (s *Service) Close() { s.listeners.close() }

// Run serves encoders and pulls URLs until ctx ends or a listener fails. Then it ends all sessions.
func (s *Service) Run(ctx context.Context) error {
	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx)) // Sessions end first, with their own cause.
	defer stopServing()
	var wg sync.WaitGroup
	for _, serve := range s.listeners.servers(s.deps.TLS, s.serveEncoder, s.refuseHandshake) {
		wg.Go(func() { fail(serve(serving)) })
	}
	wg.Go(func() { s.store.run(running) })
	wg.Go(func() { s.keepStore(running) })
	for running.Err() == nil {
		s.review(running)
		wait.ForWake(running, reviewInterval, s.toReview)
	}
	s.endSessions()
	stopServing()
	wg.Wait()
	s.pulls.Wait()
	if err := context.Cause(running); ctx.Err() == nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// Problem returns what needs an operator, or "".
func (s *Service) Problem() string { return s.store.problem() }

// review ends the sessions that may not go on, puts the own states right, and starts the pulls that are due.
func (s *Service) review(ctx context.Context) {
	if !s.current() {
		return
	}
	s.mu.Lock()
	for session := range s.sessions {
		if err := s.withdrawn(session.entry); err != nil {
			session.cancel(err)
		}
	}
	s.reviewStatesLocked()
	s.mu.Unlock()
	s.startDuePulls(ctx)
}

// current reports whether this node knows of all that was withdrawn before it started.
func (s *Service) current() bool { return s.store.current() && s.deps.CaughtUp() }

// awaitCurrent waits a moment for a node that has just started.
func (s *Service) awaitCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for !s.current() {
		if !wait.For(ctx, 50*time.Millisecond) {
			return errBehind
		}
	}
	return nil
}

// withdrawn returns why a session that began under an entry has to end.
func (s *Service) withdrawn(began *entry) error {
	if err := s.deps.Projects.Current().Admit(began.Project); err != nil {
		return err
	}
	switch now := s.store.get(began.ID); {
	case now == nil || now.info == nil || now.Ended != 0:
		return endDeleted
	case !now.enabled():
		return endDisabled
	case now != began && !sameTerms(now.info, began.info):
		return endUpdated
	}
	return nil
}

func (s *Service) endSessions() {
	ctx, cancel := context.WithTimeout(context.Background(), lastWordsTimeout)
	defer cancel()
	s.mu.Lock()
	s.stopped = true
	var all []*Session
	for session := range s.sessions {
		session.cancel(endDraining)
		all = append(all, session)
	}
	s.mu.Unlock()
	for _, session := range all {
		select {
		case <-session.ended:
		case <-ctx.Done():
		}
	}
	if len(all) > 0 {
		s.states.Await(ctx, s.deps.Cluster.Others())
	}
}
