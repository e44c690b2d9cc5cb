package load

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	mrand "math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"
	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// load is one run of a scenario.
type load struct {
	sc     Scenario
	room   string
	start  time.Time
	ctx    context.Context // ends every client
	wg     sync.WaitGroup  // publishers' goroutines
	reader *reader
	jams   bursts
	bill   bill

	publisherAPI *webrtc.API
	certificates []webrtc.Certificate
	progress     func(Progress)
	enough       enough       // may be nil
	stormy       atomic.Int64 // time until which all publishers are muted, or were last, including the time pictures take to return
	muted        sync.Map     // the same per source: SID → time.Duration

	mu          sync.Mutex
	publishers  []*publisher
	subscribers []*subscriber // including those that have left
	failures    []error       // guarded by mu
	live        map[*subscriber]bool
}

// Progress is the state of a run.
type Progress struct {
	Stage       string        // "publishing", "joining", "warming up", "measuring"
	Elapsed     time.Duration // since the start of the run
	Publishers  int
	Subscribers int // currently connected
	Failed      int
	Packets     uint64 // received so far
	Left        time.Duration
}

// Run runs the scenario and returns the result. progress is called about once a second and may be nil. If ctx ends early, Run
// returns the measurements so far together with ctx's error.
func Run(ctx context.Context, sc Scenario, progress func(Progress)) (Result, error) {
	if sc.Duration > 0 {
		return runUntil(ctx, sc, progress, nil)
	}
	return runUntil(ctx, sc, progress, func(l *load, stage string) bool { return stage != measuring || l.served() })
}

// measuring is the stage whose figures are the result.
const measuring = "measuring"

// enough reports whether a stage whose time is over may end. It ends anyway after the scenario's Patience.
type enough func(l *load, stage string) bool

func runUntil(ctx context.Context, sc Scenario, progress func(Progress), done enough) (Result, error) {
	if err := sc.Validate(); err != nil {
		return Result{}, err
	}
	if sc.Joins > 0 {
		sc.Subscribers = 0
	}
	if runtime.GOMAXPROCS(0) < 2 {
		runtime.GOMAXPROCS(2) // the reader often blocks in the kernel; other goroutines can then run on the same core
	}
	l, cancel, err := newLoad(ctx, sc, progress)
	if err != nil {
		return Result{}, err
	}
	l.enough = done
	defer l.reader.close()
	readerCtx, stopReader := context.WithCancel(context.WithoutCancel(ctx))
	var reading sync.WaitGroup
	reading.Go(func() { l.reader.run(readerCtx) })
	r, err := l.run(ctx)
	l.closeAll()
	cancel()
	l.wg.Wait()
	stopReader()
	reading.Wait()
	r.Bill = l.bill.result()
	return r, err
}

func newLoad(ctx context.Context, sc Scenario, progress func(Progress)) (*load, context.CancelFunc, error) {
	if progress == nil {
		progress = func(Progress) {}
	}
	l := &load{sc: sc, start: time.Now(), progress: progress, live: map[*subscriber]bool{}, room: sc.Room}
	if l.room == "" {
		l.room = fmt.Sprintf("load-%08x", mrand.Uint32()) // #nosec G404 -- a name
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("load: key: %w", err)
	}
	cert, err := webrtc.GenerateCertificate(key) // generating a certificate would be the largest part of a client's processor time
	if err != nil {
		return nil, nil, fmt.Errorf("load: certificate: %w", err)
	}
	l.certificates = []webrtc.Certificate{*cert}
	if l.publisherAPI, err = l.newAPI(nil, false); err != nil {
		return nil, nil, err
	}
	if l.reader, err = newReader(l.now); err != nil {
		return nil, nil, err
	}
	var cancel context.CancelFunc
	l.ctx, cancel = context.WithCancel(context.WithoutCancel(ctx)) // clients leave in an orderly way after ctx has ended
	return l, cancel, nil
}

// now returns the time on the clock used for sending and arrival times.
func (l *load) now() time.Duration { return time.Since(l.start) }

// sleepUntil waits until the given time and returns false if the load ended before.
func (l *load) sleepUntil(at time.Duration) bool {
	t := time.NewTimer(at - l.now())
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-l.ctx.Done():
		return false
	}
}

func (l *load) run(ctx context.Context) (Result, error) {
	empty := readProcesses(l.sc.ServerPIDs)
	if err := l.publishAll(ctx); err != nil {
		return Result{}, err
	}
	if l.sc.Joins > 0 {
		return l.runJoins(ctx)
	}
	published := readProcesses(l.sc.ServerPIDs)
	if err := l.subscribeAll(ctx); err != nil {
		return Result{}, err
	}
	l.wait(ctx, "warming up", l.sc.Warmup)
	before := l.mark()
	var side sync.WaitGroup
	sideCtx, stop := context.WithCancel(ctx)
	side.Go(func() { l.churn(sideCtx) })
	side.Go(func() { l.storm(sideCtx) })
	var more sessions
	opened := make(chan struct{})
	side.Go(func() { defer close(opened); l.openSessions(sideCtx, &more) })
	var busy busyWindows
	side.Go(func() { busy = l.watchBusy(sideCtx) })
	l.wait(ctx, measuring, max(l.sc.Duration, l.sc.sessionTime()))
	if l.sc.Sessions > 0 {
		<-opened
	}
	after := l.snapshot()
	stop()
	side.Wait()
	r := l.result(before, after)
	r.DelayByBusy = busy.result()
	more.addTo(&r, l.sc.ServerPIDs)
	r.setMemory(empty, published, after.processes, r.SubscribersConnected)
	return r, ctx.Err()
}

func (l *load) roomName(i int) string {
	if l.sc.Rooms == 1 {
		return l.room
	}
	return fmt.Sprintf("%s-%d", l.room, i%l.sc.Rooms)
}

// unread distributes the unread subscribers evenly.
func (l *load) unread(i int) bool {
	return int(float64(i+1)*l.sc.Unread) > int(float64(i)*l.sc.Unread)
}

// url distributes the clients of each room over the servers.
func (l *load) url(i int) string {
	return l.sc.URLs[(i/l.sc.Rooms+i%l.sc.Rooms)%len(l.sc.URLs)]
}

// each calls f for 0 to n-1, with Parallel concurrent calls.
func (l *load) each(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(l.sc.Parallel)
	for i := range n {
		g.Go(func() error { return f(ctx, i) })
	}
	return g.Wait()
}

func (l *load) publishAll(ctx context.Context) error {
	defer l.report(ctx, "publishing", 0)()
	return l.each(ctx, l.sc.Publishers, func(ctx context.Context, i int) error {
		p, err := l.publish(ctx, l.url(i), l.roomName(i), fmt.Sprintf("%s-%d", cmp.Or(l.sc.Name, "publisher"), i), l.sc.Speakers > 0 && i/l.sc.Rooms >= l.sc.Speakers)
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.publishers = append(l.publishers, p)
		l.mu.Unlock()
		return nil
	})
}

// subscribeAll connects all subscribers. It fails only if all of them fail.
func (l *load) subscribeAll(ctx context.Context) error {
	defer l.report(ctx, "joining", 0)()
	if err := l.each(ctx, l.sc.Subscribers, func(ctx context.Context, i int) error {
		if l.join(ctx, i, fmt.Sprintf("subscriber-%d", i)) == nil && l.sc.Strict {
			return errors.Join(ctx.Err(), l.failure())
		}
		return ctx.Err()
	}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.live) == 0 && l.sc.Subscribers > 0 {
		return fmt.Errorf("load: no subscriber got media: %w", errors.Join(l.failures[:min(len(l.failures), 3)]...))
	}
	return nil
}

// failure returns the first failure, or nil.
func (l *load) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.failures[:min(len(l.failures), 1)]...)
}

// join connects a subscriber, or records why it failed.
func (l *load) join(ctx context.Context, i int, name string) *subscriber {
	s, err := l.subscribe(ctx, i, name)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil {
			l.failures = append(l.failures, err)
		}
		return nil
	}
	l.subscribers = append(l.subscribers, s)
	l.live[s] = true
	return s
}

func (l *load) leave(s *subscriber) {
	l.mu.Lock()
	delete(l.live, s)
	l.mu.Unlock()
	s.close()
}

// quiet returns the time until which a source was last muted.
func (l *load) quiet(sid string) time.Duration {
	until := time.Duration(l.stormy.Load())
	if at, ok := l.muted.Load(sid); ok {
		until = max(until, at.(time.Duration))
	}
	return until
}

// churn makes Churn changes a second until ctx ends: a subscriber leaves and returns, a publisher mutes for a while, or a
// subscriber changes the size of a picture or hides it for a while.
func (l *load) churn(ctx context.Context) {
	if l.sc.Churn == 0 {
		return
	}
	every := time.Duration(float64(time.Second) / l.sc.Churn)
	var wg sync.WaitGroup
	defer wg.Wait()
	for i := 0; wait.For(ctx, every); i++ {
		s := l.anybody()
		switch {
		case s == nil:
		case i%2 == 0: // a departure and an arrival, so half of all changes
			wg.Go(func() {
				l.leave(s)
				l.join(ctx, s.index, fmt.Sprintf("subscriber-%d-again-%d", s.index, i))
			})
		case i%4 == 1:
			p := l.publishers[mrand.IntN(len(l.publishers))] // #nosec G404 -- anybody
			wg.Go(func() { l.muteFor(ctx, p, muteTime/2) })
		default:
			wg.Go(func() { s.rearrange(ctx, i/4) })
		}
	}
}

// anybody returns one of the connected subscribers.
func (l *load) anybody() *subscriber {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s := range l.live {
		return s
	}
	return nil
}

// muteFor mutes a publisher for a while, unless it is already muted.
func (l *load) muteFor(ctx context.Context, p *publisher, d time.Duration) {
	if p.muted.Load() {
		return
	}
	for _, sid := range p.sids {
		l.muted.Store(sid, forever)
	}
	p.mute(ctx, true)
	wait.For(ctx, d)
	p.mute(l.ctx, false)
	for _, sid := range p.sids {
		l.muted.Store(sid, l.now()+picturePatience)
	}
}

// storm regularly mutes and unmutes all publishers at the same time, until ctx ends.
func (l *load) storm(ctx context.Context) {
	for l.sc.MuteStorm > 0 && wait.For(ctx, l.sc.MuteStorm-muteTime) {
		l.stormy.Store(int64(l.now() + muteTime + muteTime/2)) // until pictures have returned
		l.muteAll(ctx, true)
		wait.For(ctx, muteTime)
		l.muteAll(l.ctx, false)
	}
}

func (l *load) muteAll(ctx context.Context, on bool) {
	for _, p := range l.publishers {
		p.mute(ctx, on)
	}
}

// runJoins lets subscribers join one after the other and leave again.
func (l *load) runJoins(ctx context.Context) (Result, error) {
	before := l.mark()
	stop := l.report(ctx, "joining", l.sc.JoinWindow+l.sc.Stay)
	began := l.now()
	var wg sync.WaitGroup
	for i := range l.sc.Joins {
		due := began + l.sc.JoinWindow*time.Duration(i)/time.Duration(l.sc.Joins)
		if !wait.For(ctx, due-l.now()) {
			break
		}
		wg.Go(func() {
			if s := l.join(ctx, i, fmt.Sprintf("joiner-%d", i)); s != nil {
				wait.For(ctx, l.sc.Stay-(l.now()-s.times.at))
				l.leave(s)
			}
		})
	}
	wg.Wait()
	stop()
	return l.result(before, l.snapshot()), ctx.Err()
}

// wait waits and reports progress.
func (l *load) wait(ctx context.Context, stage string, d time.Duration) {
	defer l.report(ctx, stage, d)()
	wait.For(ctx, d)
	for end := l.now() + l.sc.Patience; l.enough != nil && !l.enough(l, stage) && l.now() < end; {
		if !wait.For(ctx, 10*time.Millisecond) {
			return
		}
	}
}

// served reports whether every subscriber has received packets in the measured time, and a picture if there is video.
func (l *load) served() bool {
	return l.every(func(s *subscriber) bool { return s.counted().received > 0 && (s.times.frame > 0 || !l.sc.video()) })
}

// every reports whether a condition holds for all subscribers whose packets are read. It calls f under the subscriber's lock.
func (l *load) every(f func(*subscriber) bool) bool {
	return !slices.ContainsFunc(l.all(), func(s *subscriber) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !s.unread && !f(s)
	})
}

// report reports progress every second until stop is called.
func (l *load) report(ctx context.Context, stage string, expected time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	began := l.now()
	wg.Go(func() {
		for wait.For(ctx, time.Second) {
			p := Progress{Stage: stage, Elapsed: l.now(), Packets: l.totals().received}
			if expected > 0 {
				p.Left = max(expected-(l.now()-began), 0)
			}
			l.mu.Lock()
			p.Publishers, p.Subscribers, p.Failed = len(l.publishers), len(l.live), len(l.failures)
			l.mu.Unlock()
			l.progress(p)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// all returns all subscribers, including those that have left.
func (l *load) all() []*subscriber {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.subscribers)
}

// closeAll disconnects all clients.
func (l *load) closeAll() {
	l.mu.Lock()
	var subs []*subscriber
	for s := range l.live {
		subs = append(subs, s)
	}
	pubs := l.publishers
	l.mu.Unlock()
	_ = l.each(context.Background(), len(subs), func(_ context.Context, i int) error {
		l.leave(subs[i])
		return nil
	})
	for _, p := range pubs {
		p.close()
	}
}

// localAddr returns the address from which this machine reaches a server.
func localAddr(server string) (netip.Addr, error) {
	u, err := url.Parse(server)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("load: URL: %w", err)
	}
	port := u.Port()
	if port == "" {
		port = "443"
	}
	c, err := net.Dial("udp", net.JoinHostPort(u.Hostname(), port)) //nolint:noctx // sends nothing and does not wait
	if err != nil {
		return netip.Addr{}, fmt.Errorf("load: reach %s: %w", u.Host, err)
	}
	defer func() { _ = c.Close() }()
	a, ok := c.LocalAddr().(*net.UDPAddr)
	if !ok {
		return netip.Addr{}, fmt.Errorf("load: reach %s: no address of our own", u.Host)
	}
	return a.AddrPort().Addr().Unmap(), nil
}
