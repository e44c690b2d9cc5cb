package bill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

const (
	home, away, people = "home", "away", "people"

	// Loop is the time after which the cameras and the speakers' turns repeat.
	Loop = 14 * time.Second
	// warmup lets bandwidth estimates rise, and a direct path take over.
	warmup   = 10 * time.Second
	patience = time.Minute
	// idleTime is how long a new mesh settles, and how long its traffic without a call is then counted.
	idleTime = 3 * time.Second
)

// Scene is a kind of call.
type Scene struct {
	Name            string
	People, Cameras int
	Tile            int  // a video is shown at 1/Tile of its camera's height
	Direct          bool // only for a Contestant with the Library
}

// Scenes are all kinds of calls. People alternate between the two regions.
var Scenes = []Scene{
	{Name: "call", People: 2, Cameras: 2, Tile: 1},
	{Name: "direct", People: 2, Cameras: 2, Tile: 1, Direct: true},
	{Name: "meeting", People: 4, Cameras: 4, Tile: 2},
	{Name: "broadcast", People: 4, Cameras: 1, Tile: 1},
}

// Bench measures services. All fields are required.
type Bench struct {
	Browser     []string // command that runs web/e2e/billed.mjs
	Clip        string   // video file that the cameras show
	Lines       int      // height of their pictures
	Duration    time.Duration
	Scenes      []Scene
	Key, Secret string // an API key of the servers
}

// Contestant is a service, whose servers have the addresses of bench/call.
type Contestant struct {
	Name    string
	Home    stage.Server
	Away    *stage.Server // if nil, all use Home
	Library bool          // its clients use the TypeScript library
}

// Turn has the scenes of one contestant in one round.
type Turn struct {
	Server  string   `json:"server"`
	Round   int      `json:"round"`
	Idle    float64  `json:"idle_bytes_per_second"` // between the regions; not in the Results
	Results []Result `json:"results"`
}

// Result is the measurement of a scene.
type Result struct {
	Scene string  `json:"scene"`
	Bytes Bytes   `json:"bytes_per_participant_minute"`
	Video string  `json:"video"` // codecs and heights that were shown at the end
	SSIM  float64 `json:"ssim"`  // mean of two frames a second, at the size at which they are shown
	FPS   float64 `json:"fps"`
	Cores float64 `json:"cores_per_client"`
	Busy  float64 `json:"cpu_busy"` // share of the machine's processors
	// Planned is the planner's prediction of the sum of Bytes, for a Contestant with the Library.
	Planned float64 `json:"planned_bytes,omitempty"`
}

// report is a line of web/e2e/billed.mjs.
type report struct {
	Error     string
	CPU       float64 `json:"cpu_s"`
	Redundant float64 `json:"redundant_bytes"`
	SSIM      []float64
	Frames    float64
	Kinds     map[uint32]string
	Direct    int // people who receive directly
	Codecs    []string
}

// run is the state of a turn.
type run struct {
	*Bench
	*stage.Stage
	contestant Contestant
	browser    browser.Browser[report]
	idle       float64 // bytes per second between the regions without a call
}

// Run measures all scenes with one contestant. After an error it returns those so far.
func (b *Bench) Run(ctx context.Context, c Contestant, round int, progress func(string)) (t *Turn, err error) {
	st, err := stage.TwoRegions(ctx, home, away, people)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r := &run{Bench: b, Stage: st, contestant: c}
	progress("servers and browser")
	if err := r.open(); err != nil {
		return nil, err
	}
	t = &Turn{Server: c.Name, Round: round, Idle: r.idle}
	for _, s := range b.Scenes {
		if s.Direct && !c.Library {
			continue
		}
		progress(s.Name)
		result, err := r.play(s)
		if err != nil {
			return t, fmt.Errorf("%s, %s: %w", c.Name, s.Name, err)
		}
		t.Results = append(t.Results, result)
	}
	return t, nil
}

func (r *run) open() error {
	if err := r.browser.Start(r.Stage, people, "the browser", r.Browser, r.Clip, strconv.Itoa(r.Lines)); err != nil {
		return err
	}
	if err := r.Serve(home, r.contestant.Home); err != nil {
		return err
	}
	if second := r.contestant.Away; second != nil {
		if err := r.Serve(away, *second); err != nil {
			return err
		}
	}
	if err := r.Until(r.browser.Program, r.browser.Ready); err != nil || r.contestant.Away == nil {
		return err
	}
	between := func() int64 { return r.Net.Bytes(home, away) + r.Net.Bytes(away, home) }
	if err := r.Wait(idleTime); err != nil {
		return err
	}
	before := between()
	err := r.Wait(idleTime)
	r.idle = float64(between()-before) / idleTime.Seconds()
	return err
}

func (r *run) ask(command map[string]any) (report, error) {
	answer, err := r.browser.Ask(command, patience)
	if answer.Error != "" {
		err = fmt.Errorf("browser: %s", answer.Error)
	}
	return answer, err
}

func (r *run) join(s Scene) error {
	var all []map[string]any
	for i := range s.People {
		host, server := home, r.contestant.Home
		if i%2 == 1 && r.contestant.Away != nil {
			host, server = away, *r.contestant.Away
		}
		jwt, err := stage.Token(r.Key, r.Secret, s.Name, fmt.Sprintf("person-%d", i), i < s.Cameras, true)
		if err != nil {
			return err
		}
		all = append(all, map[string]any{"url": fmt.Sprintf("ws://%s:%d", r.Net.Host(host).Addr(), server.Port), "token": jwt, "publishes": i < s.Cameras})
	}
	if _, err := r.ask(map[string]any{"do": "join", "people": all, "tile": r.Lines / s.Tile, "library": r.contestant.Library, "direct": s.Direct}); err != nil {
		return err
	}
	return r.Wait(warmup, r.browser.Program)
}

func (r *run) play(s Scene) (Result, error) {
	if err := r.join(s); err != nil {
		return Result{}, err
	}
	first, err := r.ask(map[string]any{"do": "look"})
	if err != nil {
		return Result{}, err
	}
	counted, clients := &traffic{streams: map[stream]float64{}}, r.Net.Host(people)
	began, processors := time.Now(), stage.ReadProcessors()
	r.Net.Tap(func(from, to *wan.Host, ip []byte) {
		if to == clients {
			counted.toClient(ip)
		} else if from != clients {
			counted.Regions += float64(len(ip))
		}
	})
	err = r.Wait(r.Duration, r.browser.Program)
	r.Net.Tap(nil)
	seconds := time.Since(began).Seconds()
	last, lookErr := r.ask(map[string]any{"do": "look"})
	switch {
	case err != nil || lookErr != nil:
		return Result{}, errors.Join(err, lookErr)
	case len(last.SSIM) == 0:
		return Result{}, errors.New("nobody saw any video")
	case s.Direct && min(first.Direct, last.Direct) < s.People:
		return Result{}, errors.New("the call was not direct throughout: run it on an idle machine")
	}
	counted.Regions = max(counted.Regions-r.idle*seconds, 0)
	maps.Copy(last.Kinds, first.Kinds)
	slices.Sort(last.Codecs)
	result := Result{
		Scene: s.Name, Bytes: counted.byPurpose(last.Kinds, last.Redundant), Video: strings.Join(slices.Compact(last.Codecs), ", "),
		FPS: last.Frames / seconds / float64(s.Cameras*(s.People-1)), Cores: (last.CPU - first.CPU) / seconds / float64(s.People),
		Busy: stage.ReadProcessors().BusySince(processors),
	}
	for _, f := range result.Bytes.fields() {
		*f *= 60 / seconds / float64(s.People)
	}
	if r.contestant.Library {
		result.Planned = planned(s, r.Lines, result.Video)
	}
	for _, ssim := range last.SSIM {
		result.SSIM += ssim / float64(len(last.SSIM))
	}
	_, err = r.ask(map[string]any{"do": "leave"})
	return result, err
}
