package scenes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

const (
	serverHost, viewerHost = "server", "viewer"
	room                   = "scene"
	patience               = 2 * time.Minute // the publishers must outlive the slowest start
)

// Addr is the address of the servers. They have their own network, so any port is free.
const Addr = "10.77.0.1"

// Server is one of the compared servers. It runs on Addr.
type Server = stage.Server

// Result is one run of one server.
type Result struct {
	Server string    `json:"server"`
	Time   time.Time `json:"time"`
	Steps  []Outcome `json:"steps"`
	Course []Second  `json:"course"`
}

// Second holds the values for one second.
type Second struct {
	At     float64 `json:"at_s"` // since the start of the first step
	Rate   int64   `json:"rate_bps"`
	Video  int64   `json:"video_bps"`
	FPS    float64 `json:"fps"` // total over all pictures
	Paused int     `json:"paused"`
	Sound  float64 `json:"concealed"`
}

// Progress is called when a new step starts. It may be nil.
type Progress func(what string)

// Bench performs the measurements. Run must not be called concurrently.
type Bench struct{ cfg Config }

// New returns a Bench without starting anything.
func New(cfg Config) (*Bench, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Bench{cfg}, nil
}

// Run measures all steps with one server. The error is that of ctx, names what is missing on this machine (wan.Available), or
// contains the last output of the process that failed. All namespaces and processes are removed in any case.
func (b *Bench) Run(ctx context.Context, s Server, progress Progress) (res *Result, err error) {
	r, err := b.begin(ctx, s, progress, wan.Both(serverHost, viewerHost, b.cfg.link(b.cfg.Steps[0])))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	r.progress("publishers")
	if err := r.publish(); err != nil {
		return nil, err
	}
	r.progress("browser")
	if err := r.view(); err != nil {
		return nil, err
	}
	res = &Result{Server: s.Name, Time: time.Now().UTC().Truncate(time.Second)}
	began := make([]int64, 0, len(b.cfg.Steps))
	for _, step := range b.cfg.Steps {
		r.progress(step.Name)
		if err := r.Net.SetPair(serverHost, viewerHost, b.cfg.link(step)); err != nil {
			return nil, err
		}
		began = append(began, time.Now().UnixMilli())
		if err := r.wait(step.Duration); err != nil {
			return nil, err
		}
	}
	samples := r.viewer.Messages()
	for i, step := range b.cfg.Steps {
		res.Steps = append(res.Steps, Judge(samples, step, began[i], b.cfg.Publishers))
	}
	res.Course = course(samples, b.cfg.Steps, began)
	return res, nil
}

// run is the state of a run.
type run struct {
	*stage.Stage
	cfg      Config
	url      string
	progress Progress

	viewer browser.Browser[Sample]
}

// begin starts a server in a network in which each other host has a link to it. Close removes both.
func (b *Bench) begin(ctx context.Context, s Server, progress Progress, links ...wan.Pair) (*run, error) {
	if progress == nil {
		progress = func(string) {}
	}
	hosts := []string{serverHost}
	for _, l := range links {
		hosts = append(hosts, l.B)
	}
	st, err := stage.Up(ctx, wan.Topology{Hosts: hosts, Links: links}, b.cfg.Nice)
	if err != nil {
		return nil, err
	}
	progress("server")
	if err := st.Serve(serverHost, s); err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return &run{Stage: st, cfg: b.cfg, url: fmt.Sprintf("ws://%s:%d", Addr, s.Port), progress: progress}, nil
}

func ignore([]byte) {}

func (r *run) publish() error {
	c := r.cfg
	p, err := r.Start(serverHost, "the generator", append(c.Generator[:len(c.Generator):len(c.Generator)],
		"--url", r.url, "--key", c.Key, "--secret", c.Secret, "--room", room, "--publishers", strconv.Itoa(c.Publishers), "--subscribers", "0",
		"--media", "both", "--speakers", "1", "--rate", strconv.FormatInt(c.VideoRate, 10), "--audio-rate", strconv.FormatInt(c.AudioRate, 10),
		"--duration", (c.Takes()+3*patience).String()), ignore)
	if err != nil {
		return err
	}
	return r.Until(p, func() bool { return strings.Contains(p.Said(), "measuring") })
}

// token returns a token for the room, either for publishing or for subscribing.
func (r *run) token(who string, speaks bool) (string, error) {
	return stage.Token(r.cfg.Key, r.cfg.Secret, room, who, speaks, !speaks)
}

func (r *run) view() error {
	jwt, err := r.token("viewer", false)
	if err != nil {
		return err
	}
	if err := r.viewer.Start(r.Stage, viewerHost, "the viewer", r.cfg.Viewer, r.url, jwt); err != nil {
		return err
	}
	return r.Until(r.viewer.Program, r.viewer.Ready)
}

// wait waits for the duration of a step, or until the viewer fails.
func (r *run) wait(d time.Duration) error { return r.Wait(d, r.viewer.Program) }
