package verdict_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// A scene says what happened to whom from which second to which, and is sampled as nodes do it.
type scene struct {
	length float64 // in seconds
	phase  float64 // of the first node's sampling
	noise  *rand.Rand
	actors []*actor
}

// actor is a session with a camera and a microphone.
type actor struct {
	session.Who
	scene   *scene
	legs    []leg
	effects []timedEffect
	events  []session.Event
}

type leg struct {
	node     string
	from, to float64
	reason   session.Reason
}

// An effect changes what holds at a moment. The times in the sample are milliseconds in a second.
type effect func(*session.Sample)

type timedEffect struct {
	from, to float64
	effect
}

var (
	opening = time.Date(2026, 3, 2, 14, 0, 0, 0, time.UTC)
	regions = map[string]mesh.Region{"a": "eu", "a2": "eu", "b": "us", "c": "asia"}
	// The nodes sample at different moments, and their clocks differ.
	phases = map[string]float64{"a2": 0.8, "b": 1.7, "c": 3.1}
	clocks = map[string]float64{"b": 0.3, "c": -0.4}
)

func second(s float64) time.Time { return opening.Add(time.Duration(s * float64(time.Second))) }

// newScene returns three minutes of Alice on node a in eu, and of Bob and Carol on node b in us.
func newScene(phase float64) (s *scene, alice, bob, carol *actor) {
	s = &scene{length: 180, phase: phase, noise: rand.New(rand.NewPCG(uint64(phase*10), 1))}
	return s, s.join("Alice", "a", 0), s.join("Bob", "b", 1), s.join("Carol", "b", 2)
}

// join adds a session. Its ID is the name, with a prime for each earlier session of that name.
func (s *scene) join(name, node string, at float64) *actor {
	id := mesh.ParticipantID(name)
	for slices.ContainsFunc(s.actors, func(a *actor) bool { return a.Session == id }) {
		id += "'"
	}
	a := &actor{
		Who:   session.Who{Session: id, Identity: mesh.Identity(strings.ToLower(name)), Name: name},
		scene: s, legs: []leg{{node, at, s.length, session.Left}},
	}
	s.actors = append(s.actors, a)
	return a.event(at, session.Joined, "").event(at+0.3, session.Connected, "udp").
		event(at+0.4, session.Published, "microphone").event(at+0.4, session.Published, "camera")
}

func (s *scene) only(actors ...*actor) { s.actors = actors }

// all applies effects to everybody but some.
func (s *scene) all(from, to float64, e effect, but ...*actor) {
	for _, a := range s.actors {
		if !slices.Contains(but, a) {
			a.has(from, to, e)
		}
	}
}

func (a *actor) has(from, to float64, effects ...effect) *actor {
	for _, e := range effects {
		a.effects = append(a.effects, timedEffect{from, to, e})
	}
	return a
}

func (a *actor) event(at float64, kind session.EventKind, detail string) *actor {
	a.events = append(a.events, session.Event{At: second(at), Kind: kind, Detail: detail})
	return a
}

// silent adds an outage, during which the others' pictures of the actor freeze. A node that is lost is b.
func (a *actor) silent(from, to float64, cause session.EventKind) *actor {
	if cause == session.NodeLost {
		a.event(from, cause, "b")
	}
	a.events = append(a.events, session.Event{At: second(from), Kind: session.Outage, Detail: string(cause), LastedMs: int((to - from) * 1000)})
	a.scene.all(from, to, seesFreezes, a)
	return a
}

func (a *actor) stalls(from, to float64, link string) *actor {
	a.events = append(a.events, session.Event{At: second(from), Kind: session.Stall, Detail: link, LastedMs: int((to - from) * 1000)})
	return a
}

// ends ends the current leg. Without a reason, its node was killed and has not stored its last seconds.
func (a *actor) ends(at float64, why session.Reason) *actor {
	l := &a.legs[len(a.legs)-1]
	if l.to, l.reason = at, why; why == "" {
		l.to -= 2 * a.scene.phase
	}
	return a
}

// moves begins a new leg.
func (a *actor) moves(at float64, node string) *actor {
	a.event(at, session.Moved, a.legs[len(a.legs)-1].node)
	a.legs = append(a.legs, leg{node, at, a.scene.length, session.Left})
	return a
}

// recovers lets the download's estimate climb for some seconds after a fault, with reduced video.
func (a *actor) recovers(from, seconds float64, kbps int) *actor {
	for t := 0.0; t < seconds; t++ {
		a.has(from+t, from+t+1, getsOnly(session.Low, kbps+int(float64(1500-kbps)*t/seconds)))
	}
	return a
}

// sendsLess lets the upload's estimate be low, which the others see too.
func (a *actor) sendsLess(from, to float64) *actor {
	a.scene.all(from, to, func(s *session.Sample) { s.Down.FPS, s.MOS = 5, 2.9 }, a)
	return a.has(from, to, func(s *session.Sample) { s.Up.Layer, s.Up.Kbps, s.Up.FPS, s.MOS = session.Low, 150, 5, 2.9 })
}

// losesUp is a lossy upload with all that follows from it.
func (a *actor) losesUp(from, to, loss float64) *actor {
	a.scene.all(from, to+1, seesFreezes, a)
	return a.has(from, to, upLoses(loss), freezes(300)).sendsLess(from+2, to+25)
}

// losesDown is a lossy download with all that follows from it. The client's reports lag.
func (a *actor) losesDown(from, to, loss float64) *actor {
	return a.has(from+1, to+1, downLoses(loss), scores(3.5)).has(from+3, to+3, getsOnly(session.Low, 300)).recovers(to+3, 20, 300)
}

func upLoses(loss float64) effect   { return func(s *session.Sample) { s.Up.Loss = loss } }
func downLoses(loss float64) effect { return func(s *session.Sample) { s.Down.Loss = loss } }
func rtt(ms int) effect             { return func(s *session.Sample) { s.RTTMs = ms } }
func scores(mos float64) effect     { return func(s *session.Sample) { s.MOS = mos } }
func films(fps int) effect          { return func(s *session.Sample) { s.Up.FPS = fps } }
func over(p session.Path) effect    { return func(s *session.Sample) { s.Path = p } }
func freezes(ms int) effect {
	return func(s *session.Sample) { s.Up.FrozenMs, s.Up.FPS = ms, 30*(1000-ms)/1000 }
}

func load(cpu float64, stallMs int) effect {
	return func(s *session.Sample) { s.Node = session.NodeLoad{CPU: cpu, StallMs: stallMs} }
}

func getsOnly(l session.Layer, kbps int) effect {
	return func(s *session.Sample) { s.Down.Layer, s.Down.Kbps = l, kbps }
}

func seesFreezes(s *session.Sample)     { s.Down.FrozenMs, s.MOS = 400, 2 }
func receivesNothing(s *session.Sample) { s.Down = session.Direction{} }
func noCamera(s *session.Sample)        { s.Up = session.Direction{Loss: s.Up.Loss, Kbps: 40} }

func (s *scene) timelines() []session.Timeline {
	var parts []session.Part
	for _, a := range s.actors {
		for _, l := range a.legs {
			parts = append(parts, a.write(l))
		}
	}
	return session.Read(parts)
}

// legOf returns the first leg that is still there when an event is over.
func (a *actor) legOf(e session.Event) leg {
	for _, l := range a.legs {
		if lost := e.Kind == session.NodeLost && e.Detail == l.node; !lost && !e.End().After(second(l.to+0.01)) {
			return l
		}
	}
	return leg{}
}

// write passes a leg through a log, so that it is rounded as it is stored.
func (a *actor) write(l leg) session.Part {
	skew := second(clocks[l.node]).Sub(opening)
	log := session.NewLog(session.Leg{Who: a.Who, Node: mesh.NodeID(l.node), Region: regions[l.node], Began: second(l.from).Add(skew)})
	var outages []session.Event
	for _, e := range a.events {
		if e.Kind == session.Outage {
			outages = append(outages, e)
		}
		if a.legOf(e) == l {
			e.At = e.At.Add(skew)
			log.Event(e)
		}
	}
	for t := a.scene.phase + phases[l.node] - 5; t <= l.to && l.reason != session.NeverConnected; t += 5 {
		from := max(t-5, l.from)
		spoilt := slices.ContainsFunc(outages, func(o session.Event) bool { return o.At.Before(second(t)) && o.End().After(second(from-1)) })
		if t-from >= 1 && !spoilt {
			sample := a.sample(from, t)
			sample.At = sample.At.Add(skew)
			log.Sample(sample)
		}
	}
	if l.reason != "" {
		log.End(second(l.to).Add(skew), l.reason)
	}
	part, _ := log.Pending()
	return part
}

// sample returns the means of a span, with the layers, round trips and regions of its end. Loss varies by a tenth.
func (a *actor) sample(from, to float64) session.Sample {
	const steps = 10
	moments := make([]session.Sample, steps)
	for i := range moments {
		clean := session.Direction{Loss: 0.002, JitterMs: 3, Kbps: 1700, Layer: session.High, Wanted: session.High, FPS: 30}
		moments[i] = session.Sample{RTTMs: 30, Up: clean, Down: clean, Node: session.NodeLoad{CPU: 0.2}, MOS: 4.35}
		for _, e := range a.effects {
			if t := from + (to-from)*(float64(i)+0.5)/steps; e.from <= t && t < e.to {
				e.effect(&moments[i])
			}
		}
	}
	shares := func(s *session.Sample) []*float64 {
		return []*float64{&s.Up.Loss, &s.Down.Loss, &s.Path.Loss, &s.Path.Unrepaired, &s.Node.CPU, &s.MOS}
	}
	counts := func(s *session.Sample) []*int {
		return []*int{&s.Up.Kbps, &s.Down.Kbps, &s.Up.FPS, &s.Down.FPS, &s.Up.FrozenMs, &s.Down.FrozenMs, &s.Path.FrozenMs, &s.Node.StallMs}
	}
	out := moments[steps-1]
	out.At, out.SpanMs = second(to), int((to-from)*1000)
	for _, m := range moments[:steps-1] {
		out.Path.From = cmp.Or(out.Path.From, m.Path.From)
		for i, v := range shares(&m) {
			*shares(&out)[i] += *v
		}
		for i, v := range counts(&m) {
			*counts(&out)[i] += *v
		}
	}
	for _, v := range shares(&out) {
		*v /= steps
	}
	for _, v := range counts(&out) {
		*v /= steps
	}
	for _, ms := range counts(&out)[4:] {
		*ms = *ms * out.SpanMs / 1000
	}
	for _, loss := range shares(&out)[:2] {
		*loss *= 0.95 + a.scene.noise.Float64()/10
	}
	return out
}
