package ingest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/stats"
)

const (
	home, away, people = "home", "away", "people"

	lateness = 3 * time.Second  // of the viewer, who so joins between two keyframes
	warmup   = 10 * time.Second // lets the browser's buffers settle, and includes a keyframe
	patience = time.Minute
)

// Scene is a kind of stream.
type Scene struct {
	Name     string
	Protocol string // "rtmp" or "srt" to the server, or "rtsp" from a camera
	Audio    string // ffmpeg's name of the encoder; "": none
	BFrames  bool
	Layers   bool // asks for three layers
	OBS      bool // OBS Studio encodes and sends the clip
}

// Scenes are all kinds of streams.
var Scenes = []Scene{
	{Name: "video", Protocol: "rtmp"},
	{Name: "opus", Protocol: "srt", Audio: "libopus"},
	{Name: "aac", Protocol: "rtmp", Audio: "aac"},
	{Name: "camera", Protocol: "rtsp", Audio: "aac"},
	{Name: "bframes", Protocol: "rtmp", Audio: "aac", BFrames: true},
	{Name: "srt", Protocol: "srt", Audio: "aac", BFrames: true},
	{Name: "layers", Protocol: "rtmp", Audio: "aac", BFrames: true, Layers: true},
	{Name: "obs", Protocol: "rtmp", Audio: "aac", BFrames: true, OBS: true},
}

// Bench measures servers.
type Bench struct {
	Browser     []string // command that runs web/e2e/ingested.mjs
	Clip        string   // video file that the encoder shows
	Lines       int      // height of its picture
	Duration    time.Duration
	Scenes      []Scene
	MediaMTX    string // its binary, which is the camera of RTSP, and the peer
	Key, Secret string // an API key of Meridian

	dir   string
	clips clips
}

// Contestant is a service, whose servers have the addresses of bench/call.
type Contestant struct {
	Name string
	Home stage.Server
	Away *stage.Server // if not nil, the viewer uses it
	Peer bool          // it is Bench.MediaMTX, and Home is not used
}

// Turn has the scenes of one contestant in one round.
type Turn struct {
	Server  string   `json:"server"`
	Round   int      `json:"round"`
	Results []Result `json:"results"`
}

// Result is the measurement of a scene.
type Result struct {
	Scene       string  `json:"scene"`
	Delay       float64 `json:"delay_ms"` // median, from the encoder's output to the screen; 0 with OBS, which does not say when it sends
	Delay95     float64 `json:"delay_p95_ms"`
	Beeps       int     `json:"beeps"`           // that were heard
	Offset      float64 `json:"offset_ms"`       // by which audio follows video in the last half minute
	WorstOffset float64 `json:"worst_offset_ms"` // of any half minute
	First       float64 `json:"first_frame_ms"`
	FPS         float64 `json:"fps"`
	Lines       int     `json:"lines"`
	Cores       float64 `json:"cores"`    // of the server that takes the stream, with its children
	Busy        float64 `json:"cpu_busy"` // share of the machine's processors
}

// report is a line of web/e2e/ingested.mjs.
type report struct {
	Error  string
	First  float64 `json:"first_frame_ms"`
	Frames []frame
	Beeps  []float64
	Lines  int
}

// Prepare encodes the clips. Call it once before Run, and the returned function after the last.
func (b *Bench) Prepare(ctx context.Context) (remove func(), err error) {
	if b.dir, err = os.MkdirTemp("", "meridian-ingest-"); err != nil {
		return func() {}, err
	}
	b.clips, err = makeClips(ctx, b.dir, b.Clip, b.Lines)
	return func() { _ = os.RemoveAll(b.dir) }, err
}

// run is the state of a turn.
type run struct {
	*Bench
	*stage.Stage
	server  server
	process *stage.Program // of the server at home
	browser browser.Browser[report]
}

// Run measures all scenes that a contestant can play. After an error it returns those so far.
func (b *Bench) Run(ctx context.Context, c Contestant, round int, progress func(string)) (t *Turn, err error) {
	st, err := stage.TwoRegions(ctx, home, away, people)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r := &run{Bench: b, Stage: st}
	progress("servers and browser")
	if err := r.open(c); err != nil {
		return nil, err
	}
	t = &Turn{Server: c.Name, Round: round}
	for _, s := range b.Scenes {
		if c.Peer && s.BFrames {
			continue // It does not transcode.
		}
		progress(s.Name)
		result, err := r.play(ctx, s)
		if err != nil {
			return t, fmt.Errorf("%s, %s: %w", c.Name, s.Name, err)
		}
		t.Results = append(t.Results, result)
	}
	return t, nil
}

func (r *run) open(c Contestant) (err error) {
	if err := r.browser.Start(r.Stage, people, "the browser", r.Browser); err != nil {
		return err
	}
	if slices.ContainsFunc(r.Scenes, func(s Scene) bool { return s.Protocol == "rtsp" }) {
		if _, err := r.serveMediaMTX(people); err != nil {
			return err
		}
	}
	if c.Peer {
		r.server = mediaMTX{r.client(home, mediaMTXAPI), r.Net.Host(home).Addr()}
		r.process, err = r.serveMediaMTX(home)
	} else {
		m := &meridian{key: r.Key, secret: r.Secret, api: r.client(home, c.Home.Port), home: r.Net.Host(home).Addr(), port: c.Home.Port}
		r.server, m.edge = m, m.home
		if r.process, err = r.serve(home, c.Home); err == nil && c.Away != nil {
			m.edge, err = r.Net.Host(away).Addr(), r.Serve(away, *c.Away)
		}
	}
	if err != nil {
		return err
	}
	return r.Until(r.browser.Program, r.browser.Ready)
}

// serve is Stage.Serve for a server whose process is measured.
func (r *run) serve(host string, s stage.Server) (*stage.Program, error) {
	p, err := r.Start(host, s.Name, s.Command, func([]byte) {})
	if err != nil {
		return nil, err
	}
	return p, r.Until(p, r.Answers(host, s.Port, s.Ready))
}

func (r *run) client(host string, port int) apiclient.Client {
	h := r.Net.Host(host)
	transport := &http.Transport{DialContext: h.DialContext, DisableKeepAlives: true}
	return apiclient.Client{HTTP: &http.Client{Transport: transport, Timeout: patience}, Base: fmt.Sprintf("http://%s:%d", h.Addr(), port)}
}

func (r *run) ask(command map[string]any) (report, error) {
	answer, err := r.browser.Ask(command, patience)
	if answer.Error != "" {
		err = fmt.Errorf("browser: %s", answer.Error)
	}
	return answer, err
}

// send starts a scene's encoder, and has the server take its stream.
func (r *run) send(ctx context.Context, s Scene) (e *encoder, err error) {
	url, key := fmt.Sprintf("rtsp://%s:%d/%s", r.Net.Host(people).Addr(), mediaMTXRTSP, s.Name), ""
	if s.Protocol != "rtsp" {
		if url, key, err = r.server.expect(ctx, s); err != nil {
			return nil, err
		}
	}
	command := ffmpegCommand(r.clips, s, url+key)
	if s.OBS {
		if command, err = obsCommand(r.dir, r.clips.both, r.Lines, url, key); err != nil {
			return nil, err
		}
	}
	e = &encoder{}
	if e.Program, err = r.Start(people, "the encoder", command, e.hear); err != nil {
		return nil, err
	}
	if s.Protocol == "rtsp" {
		if err := r.Until(e.Program, r.Answers(people, mediaMTXAPI, "/v3/paths/get/"+s.Name)); err != nil {
			return nil, err
		}
		if err := r.server.pull(ctx, s, url); err != nil {
			return nil, err
		}
	}
	var state error
	err = r.Until(e.Program, func() bool { state = r.server.live(ctx, s); return state == nil })
	return e, errors.Join(err, state)
}

func (r *run) play(ctx context.Context, s Scene) (Result, error) {
	e, err := r.send(ctx, s)
	if err != nil {
		return Result{}, err
	}
	watch, err := r.server.watch(s)
	if err = errors.Join(err, r.Wait(lateness, e.Program)); err != nil {
		return Result{}, err
	}
	joined, err := r.ask(watch)
	if err != nil {
		return Result{}, err
	}
	if err := r.Wait(warmup, e.Program, r.browser.Program); err != nil {
		return Result{}, err
	}
	if _, err := r.ask(map[string]any{"do": "look"}); err != nil {
		return Result{}, err
	}
	cpu := func() time.Duration { return load.ReadUsage(load.Family(r.process.PID())).CPU }
	began, processors, used := time.Now(), stage.ReadProcessors(), cpu()
	if err := r.Wait(r.Duration, e.Program, r.browser.Program, r.process); err != nil {
		return Result{}, err
	}
	seconds := time.Since(began).Seconds()
	result := Result{Scene: s.Name, First: joined.First, Cores: (cpu() - used).Seconds() / seconds, Busy: stage.ReadProcessors().BusySince(processors)}
	seen, err := r.ask(map[string]any{"do": "leave"})
	if err != nil {
		return Result{}, err
	}
	if len(seen.Frames) == 0 {
		return Result{}, errors.Join(errors.New("the browser showed no frame of the clip"), r.server.live(ctx, s))
	}
	late, apart := delays(e.frames(), seen.Frames), offsets(seen.Frames, seen.Beeps)
	result.Delay, result.Delay95, result.FPS, result.Lines = stats.Median(late), stats.Quantile(late, 0.95), float64(len(seen.Frames))/seconds, seen.Lines
	result.Beeps = len(apart)
	result.Offset, result.WorstOffset = judgeOffsets(apart)
	err = r.server.forget(ctx, s)
	e.end()
	return result, err
}
