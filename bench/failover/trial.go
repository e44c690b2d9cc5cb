package failover

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/cascade/route"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Scenario is a kind of failure.
type Scenario string

// The scenarios.
const (
	BlackHole Scenario = "blackhole" // the direct path between publisher and subscriber drops all packets, and recovers later
	Gateway   Scenario = "gateway"   // the gateway of the publisher's region from which the subscriber's node pulls is killed
	Relay     Scenario = "relay"     // the node that relays instead of a failed direct path is killed
)

// Scenarios lists all scenarios.
var Scenarios = []Scenario{BlackHole, Gateway, Relay}

func (s Scenario) nodes() []mesh.NodeID {
	switch s {
	case Gateway:
		return []mesh.NodeID{origin, watcher, neighbour}
	case Relay:
		return []mesh.NodeID{origin, watcher, relayB, relayD}
	case BlackHole:
	}
	return []mesh.NodeID{origin, watcher, relayB}
}

// Config configures the trials of a scenario.
type Config struct {
	Scenario       Scenario
	Trials         int           // trials in the figures, 1 to 10000; default 50
	Parallel       int           // trials at the same time; default 10
	Seed           uint64        // seed of round trips and times; default 1
	MinRTT, MaxRTT time.Duration // between two regions, uniformly distributed; default 40 ms and 150 ms
	Jitter         time.Duration // most that a packet is delayed further in one direction, uniformly distributed; default 2 ms
	Loss           float64       // share of packets lost on every path; default 0
	Outage         time.Duration // how long a path fails; default 2 s
}

// DefaultConfig returns the defaults given at each field, for BlackHole.
func DefaultConfig() Config {
	return Config{
		Scenario: BlackHole, Trials: 50, Parallel: 10, Seed: 1, MinRTT: 40 * time.Millisecond, MaxRTT: 150 * time.Millisecond,
		Jitter: 2 * time.Millisecond, Outage: 2 * time.Second,
	}
}

// Validate returns every problem of the configuration, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "failover: "}
	check.Require(slices.Contains(Scenarios, c.Scenario), "scenario is %q, must be one of %v", c.Scenario, Scenarios)
	check.Require(c.Trials >= 1 && c.Trials <= 10000, "trials is %d, must be 1 to 10000", c.Trials)
	check.Require(c.Parallel >= 1 && c.Parallel <= 1000, "parallel is %d, must be 1 to 1000", c.Parallel)
	check.Require(c.MinRTT > 0 && c.MinRTT <= c.MaxRTT && c.MaxRTT <= 2*time.Second, "RTTs from %s to %s make no sense", c.MinRTT, c.MaxRTT)
	check.Require(c.Jitter >= 0 && c.Jitter <= 100*time.Millisecond, "jitter is %s, must be 0 to 100ms", c.Jitter)
	check.Require(c.Loss >= 0 && c.Loss <= 0.2, "loss is %v, must be a share up to 0.2", c.Loss)
	check.Require(c.Outage >= time.Second && c.Outage <= time.Minute, "outage is %s, must be 1s to 1m", c.Outage)
	return check.Err()
}

// Outcome is the result of one trial. Times are in milliseconds.
type Outcome struct {
	Seed       uint64  `json:"seed"`
	DirectRTT  float64 `json:"direct_rtt_ms"` // between origin and watcher
	AroundRTT  float64 `json:"around_rtt_ms"` // over the best third region; 0 without one
	Twin       bool    `json:"twin"`          // audio was sent by both routes when the failure happened
	Video      float64 `json:"video_gap_ms"`
	Audio      float64 `json:"audio_gap_ms"`
	Picture    float64 `json:"picture_ms"` // until a keyframe began to arrive; 0: not within the outage
	Returned   bool    `json:"returned"`   // to the route before the failure
	BackVideo  float64 `json:"back_video_gap_ms"`
	BackAudio  float64 `json:"back_audio_gap_ms"`
	ReturnedIn float64 `json:"returned_after_ms"` // after the path had recovered
	Late       float64 `json:"machine_late_ms"`   // longest delay of a frame by the machine
}

// Disturbed reports whether the machine was too slow for the trial to count.
func (o Outcome) Disturbed() bool { return o.Late > millis(maxLate) }

const (
	settleTime = 2 * time.Second  // from the first packets until the failure
	setupTime  = 20 * time.Second // longest time until the first packets
	returnTime = 12 * time.Second // longest time until the old route is in use again
	polling    = 20 * time.Millisecond
	maxLate    = 15 * time.Millisecond // see Disturbed

	room mesh.RoomName = "room"
)

// trial is a mesh with its media.
type trial struct {
	*testMesh
	cfg                  *Config
	rnd                  *rand.Rand
	video, audio         *feed
	videoSink, audioSink sink
	subscriptions        map[*feed]*rtpstream.Source
}

// Trial runs one trial. It takes settleTime, Config.Outage and up to returnTime. With BlackHole it also measures the return to the
// old route.
func Trial(ctx context.Context, cfg Config, seed uint64, log *slog.Logger) (o Outcome, err error) {
	if err := cfg.Validate(); err != nil {
		return o, err
	}
	ctx, cancel := context.WithCancel(ctx)
	t := &trial{cfg: &cfg, rnd: rand.New(rand.NewPCG(seed, 0x6d657368))}
	if t.testMesh, err = newMesh(ctx, &cfg, t.rnd, log); err != nil {
		cancel()
		return o, err
	}
	defer t.close()
	defer cancel()
	o = Outcome{Seed: seed, DirectRTT: millis(t.rtts[[2]mesh.NodeID{origin, watcher}]), AroundRTT: millis(t.around())}
	if err := t.begin(ctx); err != nil {
		return o, fmt.Errorf("trial %d: %w", seed, err)
	}
	err = t.fail(ctx, &o)
	return o, err
}

func millis(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond)) / float64(time.Millisecond)
}

// around returns the shortest round trip over a third region.
func (t *trial) around() (best time.Duration) {
	for _, id := range []mesh.NodeID{relayB, relayD} {
		if a, ok := t.rtts[[2]mesh.NodeID{origin, id}]; ok {
			if rtt := a + t.rtts[[2]mesh.NodeID{id, watcher}]; best == 0 || rtt < best {
				best = rtt
			}
		}
	}
	return best
}

// begin publishes and subscribes, and returns when all media takes the route that will fail.
func (t *trial) begin(ctx context.Context) error {
	t.video, t.audio = newFeed(t.sourceID("video"), false), newFeed(t.sourceID("audio"), true)
	t.subscriptions = map[*feed]*rtpstream.Source{}
	if t.cfg.Scenario == Relay {
		t.cut(origin, watcher)
	}
	start := time.Now().Add(time.Duration(t.rnd.Int64N(int64(frameEvery))))
	for _, f := range []*feed{t.video, t.audio} {
		t.nodes[origin].publish(f.src)
		t.nodes[origin].ended.Go(func() { f.run(ctx, start) })
		kind := mesh.Video
		out := &t.videoSink
		if f.src.Info.Audio {
			kind, out = mesh.Audio, &t.audioSink
		}
		media := t.nodes[watcher].router.Watch(room, mesh.Source{
			ID: mesh.SourceID(f.src.Info.ID), Kind: kind, MIMEType: f.src.Info.MIMEType, ClockRate: f.src.Info.ClockRate,
			Encodings: make([]mesh.Encoding, 1),
		}, origin)
		media.Subscribe(out).SetDemand(rtpstream.Everything(1))
		t.subscriptions[f] = media
	}
	if !t.wait(ctx, setupTime, func() bool { return t.videoSink.receiving() && t.audioSink.receiving() && t.ready() }) {
		return fmt.Errorf("failover: media does not take the expected route: video %v, audio %v from %q and %q", t.videoSink.receiving(),
			t.audioSink.receiving(), t.from(t.video), t.from(t.audio))
	}
	return wait.Sleep(ctx, settleTime+time.Duration(t.rnd.Int64N(int64(time.Second))))
}

// sourceID returns an ID for which the watcher's node pulls from its neighbour, if there is one.
func (t *trial) sourceID(kind string) mesh.SourceID {
	for i := 0; ; i++ {
		id := mesh.SourceID(fmt.Sprintf("TR_%s%d", kind, i))
		gateway, _ := route.NewSnapshot(t.members, func(_, _ mesh.NodeID) (route.Link, bool) { return route.Link{}, false }).
			Gateway(id, mesh.Region(watcher))
		if t.cfg.Scenario != Gateway || gateway == neighbour {
			return id
		}
	}
}

// route returns the route of a source to the watcher.
func (t *trial) route(f *feed) upstream.Way {
	w, _ := t.nodes[watcher].router.Way(upstream.Key{Room: room, Source: mesh.SourceID(f.src.Info.ID), Origin: origin})
	return w
}

func (t *trial) from(f *feed) mesh.NodeID { return t.route(f).From }

// ready reports whether all sources take the route that will fail.
func (t *trial) ready() bool {
	for _, f := range []*feed{t.video, t.audio} {
		from := t.from(f)
		switch t.cfg.Scenario {
		case BlackHole:
			if from != origin {
				return false
			}
		case Gateway:
			if from != neighbour {
				return false
			}
		case Relay:
			if from == origin {
				return false
			}
		}
	}
	return t.cfg.Scenario != Relay || t.from(t.video) == t.from(t.audio)
}

// fail causes the failure and measures its effects.
func (t *trial) fail(ctx context.Context, o *Outcome) error {
	o.Twin = t.route(t.audio).Twin
	victim := t.from(t.video)
	at := time.Now()
	t.video.late.Store(0)
	t.audio.late.Store(0)
	defer func() { o.Late = millis(time.Duration(max(t.video.late.Load(), t.audio.late.Load()))) }()
	if t.cfg.Scenario == BlackHole {
		t.cut(origin, watcher)
	} else {
		t.kill(victim)
	}
	if err := wait.Sleep(ctx, t.cfg.Outage); err != nil {
		return err
	}
	healed := time.Now()
	o.Video, o.Audio = millis(t.videoSink.gap(at, healed)), millis(t.audioSink.gap(at, healed))
	o.Picture = millis(t.videoSink.picture(at))
	if t.cfg.Scenario != BlackHole {
		return nil
	}
	t.heal(origin, watcher)
	o.Returned = t.wait(ctx, returnTime, t.ready)
	o.ReturnedIn = millis(time.Since(healed))
	if err := wait.Sleep(ctx, 2*time.Second); err != nil { // by then the previous route is closed
		return err
	}
	o.BackVideo, o.BackAudio = millis(t.videoSink.gap(healed, time.Now())), millis(t.audioSink.gap(healed, time.Now()))
	return nil
}

func (t *trial) wait(ctx context.Context, most time.Duration, f func() bool) bool {
	for end := time.Now().Add(most); !f(); {
		if time.Now().After(end) || wait.Sleep(ctx, polling) != nil {
			return false
		}
	}
	return true
}
