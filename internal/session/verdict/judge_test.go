package verdict_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

// want is a verdict. In text and affected, * stands for anything.
type want struct {
	from, to float64
	cause    verdict.Cause
	with     string // the session, node or regions with which the cause lies
	text     string
	affected string
}

type story struct {
	name string
	play func(s *scene, alice, bob, carol *actor)
	want []want
}

// check judges each story in all phases of the sampling.
func check(t *testing.T, stories []story) {
	for _, c := range stories {
		t.Run(c.name, func(t *testing.T) {
			for phase := 0.0; phase < 5 && !t.Failed(); phase += 0.25 {
				s, alice, bob, carol := newScene(phase)
				c.play(s, alice, bob, carol)
				got := verdict.Judge(s.timelines())
				ok := len(got) == len(c.want)
				for _, w := range c.want {
					found := false
					for _, v := range got {
						found = found || w.matches(v)
					}
					ok = ok && found
				}
				if !ok {
					t.Errorf("phase %v: want %+v, got%s", phase, c.want, describe(got))
				}
			}
		})
	}
}

func (w want) matches(v verdict.Verdict) bool {
	like := func(text, pattern string) bool {
		return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(text)
	}
	near := func(t time.Time, s float64) bool { return t.Sub(second(s)).Abs() <= 5*time.Second }
	return near(v.From, w.from) && near(v.To, w.to) && v.Cause == w.cause && culprit(v) == w.with && like(v.Text, w.text) && like(words(v.Affected), w.affected)
}

func culprit(v verdict.Verdict) string { return string(v.Session) + string(v.Node) + words(v.Regions) }
func words(list any) string            { return strings.Trim(fmt.Sprint(list), "[]") }

func describe(verdicts []verdict.Verdict) string {
	var b strings.Builder
	for _, v := range verdicts[:min(len(verdicts), 10)] {
		fmt.Fprintf(&b, "\n%.1f to %.1f, %s of %s: %s %.60s", v.From.Sub(opening).Seconds(), v.To.Sub(opening).Seconds(), v.Cause, culprit(v), v.Text, words(v.Affected))
	}
	return b.String()
}

func (s *scene) crowd(size int, node string) []*actor {
	all := make([]*actor, size)
	for i := range all {
		all[i] = s.join(fmt.Sprint(node, i), node, 3)
	}
	return all
}

func TestCleanCallsGetNoVerdict(t *testing.T) {
	check(t, []story{
		{"nothing happens", func(*scene, *actor, *actor, *actor) {}, nil},
		{"ramp-up", func(_ *scene, alice, bob, _ *actor) {
			alice.recovers(0, 25, 100).has(0, 6, scores(2))
			bob.sendsLess(1, 12).has(1, 4, freezes(1000))
		}, nil},
		{"one noisy second", func(_ *scene, alice, bob, carol *actor) {
			alice.has(60, 61, upLoses(0.3), downLoses(0.3), scores(1))
			bob.has(70, 71, freezes(1000), rtt(900))
			carol.has(80, 85, getsOnly(session.Low, 300))
		}, nil},
		{"a long, steady round trip", func(_ *scene, alice, _, _ *actor) { alice.has(0, 180, rtt(900), scores(2.9)) }, nil},
		{"one per cent of loss", func(s *scene, _, _, _ *actor) {
			s.all(0, 180, upLoses(0.01))
			s.all(0, 180, downLoses(0.01))
		}, nil},
		{"loss among a handful of packets", func(_ *scene, _, bob, _ *actor) {
			bob.has(0, 180, func(s *session.Sample) { s.Up = session.Direction{Kbps: 2, Loss: 0.1} })
		}, nil},
		{"a link whose loss is repaired", func(_ *scene, alice, _, _ *actor) {
			alice.has(60, 90, over(session.Path{From: "us", RTTMs: 90, Loss: 0.1, Unrepaired: 0.001}))
		}, nil},
		{"a relay that is faster", func(_ *scene, alice, _, _ *actor) {
			alice.has(0, 60, over(session.Path{From: "us", RTTMs: 120})).has(60, 180, over(session.Path{From: "us", Via: "asia", RTTMs: 100}))
		}, nil},
		{"a node at full load that copes", func(s *scene, _, _, _ *actor) { s.all(0, 180, load(0.97, 20)) }, nil},
		{"mute", func(_ *scene, _, bob, _ *actor) {
			bob.event(60, session.Muted, "camera").has(60, 90, films(0)).event(90, session.Unmuted, "camera").has(90, 97, films(3))
		}, nil},
		{"a browser drops its largest size", func(_ *scene, _, bob, _ *actor) {
			bob.has(60, 180, func(s *session.Sample) { s.Up.Layer, s.Up.Kbps = session.Medium, 600 })
		}, nil},
		{"a still screen", func(_ *scene, _, bob, _ *actor) {
			bob.event(60, session.Published, "screen_share").has(60, 180, films(1))
		}, nil},
		{"leaving, and joining again", func(s *scene, _, bob, _ *actor) {
			bob.ends(60, session.Left)
			s.join("Bob", "b", 70)
		}, nil},
		{"a second tab", func(s *scene, _, bob, _ *actor) {
			bob.ends(60, session.Replaced)
			s.join("Bob", "a", 60)
		}, nil},
		{"signalling resumes while media goes on", func(_ *scene, _, bob, _ *actor) {
			bob.event(60, session.Disconnected, "").event(63, session.Reconnected, "")
		}, nil},
		{"a seamless change to a slower network", func(_ *scene, _, bob, _ *actor) {
			bob.event(60, session.NetworkChanged, "").has(60, 180, rtt(480))
		}, nil},
		{"a drain to a far node", func(_ *scene, alice, bob, carol *actor) {
			bob.ends(60, session.MovedOn).moves(60, "c").has(60, 180, rtt(450)).recovers(60, 10, 300)
			carol.ends(61, session.MovedOn).moves(61, "a")
			alice.event(65, session.NodeLost, "b")
		}, nil},
		{"a call that is going on", func(_ *scene, alice, bob, carol *actor) {
			alice.ends(100, "")
			bob.ends(92, "").moves(95, "a").ends(109, "")
			carol.ends(96, "")
		}, nil},
	})
}

func TestMissingSamplesAreNoFault(t *testing.T) {
	s, _, bob, _ := newScene(0)
	bob.ends(170, session.ConnectionLost)
	room := s.timelines()
	for i := range room {
		room[i].Samples, room[i].Events = room[i].Samples[4:12], nil
	}
	if got := verdict.Judge(room); len(got) != 1 || got[0].From.Before(second(165)) {
		t.Errorf("want only the end, got%s", describe(got))
	}
}

func TestClients(t *testing.T) {
	check(t, []story{
		{
			"upload", func(_ *scene, _, bob, _ *actor) { bob.losesUp(60, 90, 0.12) },
			[]want{{60, 90, verdict.Upload, "Bob", "Bob's upload lost 12 %; everybody heard Bob badly", "Alice Carol"}},
		},
		{
			"upload, briefly", func(_ *scene, _, bob, _ *actor) { bob.losesUp(60, 64, 0.7) },
			[]want{{60, 64, verdict.Upload, "Bob", "Bob's upload lost *", "*"}},
		},
		{
			"upload, off and on", func(_ *scene, _, bob, _ *actor) {
				bob.has(60, 70, upLoses(0.15)).has(75, 85, upLoses(0.15)).has(90, 100, upLoses(0.15))
			},
			[]want{{60, 100, verdict.Upload, "Bob", "*", "*"}},
		},
		{
			"upload, twice", func(_ *scene, _, bob, _ *actor) { bob.losesUp(30, 50, 0.1).losesUp(80, 100, 0.2) },
			[]want{{30, 50, verdict.Upload, "Bob", "*lost 10 %*", "*"}, {80, 100, verdict.Upload, "Bob", "*", "*"}},
		},
		{
			"upload, with a short silence", func(_ *scene, _, bob, _ *actor) { bob.losesUp(60, 100, 0.5).silent(78, 80, "") },
			[]want{{60, 100, verdict.Upload, "Bob", "*", "*"}},
		},
		{
			"upload that repair hides", func(_ *scene, _, bob, _ *actor) { bob.has(60, 90, upLoses(0.05)) },
			[]want{{60, 90, verdict.Upload, "Bob", "Bob's upload lost 5 %; the score stayed good, but video may have frozen", ""}},
		},
		{
			"upload while muted", func(_ *scene, _, bob, _ *actor) { bob.event(30, session.Muted, "microphone").losesUp(60, 90, 0.12) },
			[]want{{60, 90, verdict.Upload, "Bob", "Bob's upload lost 12 %; everybody saw Bob badly", "Alice Carol"}},
		},
		{
			"upload without the early events", func(_ *scene, _, bob, _ *actor) { bob.losesUp(60, 90, 0.12).events = nil },
			[]want{{60, 90, verdict.Upload, "Bob", "*; everybody received Bob badly", "Alice Carol"}},
		},
		{
			"upload, alone", func(s *scene, _, bob, _ *actor) { s.only(bob.losesUp(60, 90, 0.12)) },
			[]want{{60, 90, verdict.Upload, "Bob", "Bob's upload lost 12 %", ""}},
		},
		{
			"upload that not all receive", func(s *scene, _, bob, _ *actor) {
				s.join("Dan", "a", 5).has(0, 180, receivesNothing)
				s.join("Eve", "a", 120)
				bob.has(60, 90, noCamera, upLoses(0.12), scores(3.5))
			},
			[]want{{60, 90, verdict.Upload, "Bob", "*; Alice and Carol heard Bob badly", "Alice Carol"}},
		},
		{
			"upload in a large room", func(s *scene, _, bob, _ *actor) {
				for _, a := range s.crowd(38, "a")[:28] {
					a.has(0, 180, receivesNothing)
				}
				bob.has(60, 90, upLoses(0.12), scores(3.5))
			},
			[]want{{60, 90, verdict.Upload, "Bob", "*; 12 of 40 heard Bob badly", "Alice Carol a28 *"}},
		},
		{
			"namesakes, and no name", func(_ *scene, alice, bob, carol *actor) {
				alice.Name, carol.Name = "", "Bob"
				carol.has(0, 180, receivesNothing)
				bob.has(60, 90, upLoses(0.12), scores(3.5))
			},
			[]want{{60, 90, verdict.Upload, "Bob", "Bob (bob)'s upload lost 12 %; alice heard Bob (bob) badly", "Alice"}},
		},
		{
			"narrow upload", func(_ *scene, _, bob, _ *actor) {
				bob.has(60, 66, rtt(700), upLoses(0.2)).sendsLess(61, 120).has(100, 120, func(s *session.Sample) { s.Up.Kbps = 700 })
			},
			[]want{{60, 100, verdict.Upload, "Bob", "Bob's upload was too narrow and carried 150 kbit/s; everybody saw Bob badly", "Alice Carol"}},
		},
		{
			"download", func(_ *scene, _, bob, _ *actor) { bob.losesDown(60, 90, 0.1) },
			[]want{{60, 90, verdict.Download, "Bob", "Bob's download lost 10 %; Bob received the others badly", "Bob"}},
		},
		{
			"narrow download", func(_ *scene, _, bob, _ *actor) {
				bob.has(61, 66, downLoses(0.4), rtt(600)).has(62, 91, getsOnly(session.Low, 250)).recovers(91, 20, 250)
			},
			[]want{{60, 90, verdict.Download, "Bob", "Bob's download was too narrow and carried 250 kbit/s; video was reduced", "Bob"}},
		},
		{
			"paused video", func(_ *scene, _, bob, _ *actor) {
				bob.event(62, session.Paused, "").has(62, 92, getsOnly(session.NoVideo, 70), scores(1)).event(92, session.Resumed, "").recovers(92, 30, 200)
			},
			[]want{{60, 90, verdict.Download, "Bob", "*too narrow and carried 70 kbit/s; video was paused", "Bob"}},
		},
		{
			"narrow from the start", func(_ *scene, _, bob, _ *actor) { bob.has(0, 180, getsOnly(session.Low, 250)) },
			[]want{{1, 180, verdict.Download, "Bob", "*video was reduced", "Bob"}},
		},
		{
			"both directions", func(_ *scene, _, bob, _ *actor) { bob.losesUp(60, 90, 0.12).losesDown(60, 90, 0.1) },
			[]want{{60, 90, verdict.Connection, "Bob", "Bob's connection lost 12 % of the upload and 10 % of the download; everybody heard Bob badly", "Bob Alice Carol"}},
		},
		{
			"a swollen round trip", func(_ *scene, _, bob, _ *actor) { bob.has(60, 90, rtt(1200), scores(2.5)) },
			[]want{{60, 90, verdict.Connection, "Bob", "Bob's connection was slow: the RTT rose from 30 ms to 1200 ms", "Bob"}},
		},
		{
			"few frames", func(s *scene, _, bob, _ *actor) {
				s.all(60, 90, func(s *session.Sample) { s.Down.FPS, s.MOS = 4, 2.5 }, bob.has(60, 90, films(4), scores(2.5)))
			},
			[]want{{60, 90, verdict.Device, "Bob", "Bob's device sent only 4 frames a second, although the network was fine; everybody saw Bob badly", "Alice Carol"}},
		},
		{
			"a frozen camera", func(_ *scene, alice, bob, _ *actor) {
				bob.has(60, 72, freezes(1000), scores(1))
				alice.has(60, 72, seesFreezes)
			},
			[]want{{60, 72, verdict.Device, "Bob", "Bob's camera froze, although the network was fine; Alice saw Bob badly", "Alice"}},
		},
		{
			"no explanation", func(s *scene, _, bob, _ *actor) { s.all(60, 90, scores(2), bob) },
			[]want{{60, 90, verdict.Unknown, "", "The call was bad for * and *; the measurements do not show why", "*"}},
		},
	})
}

func TestOutages(t *testing.T) {
	check(t, []story{
		{
			"a change of network", func(_ *scene, _, bob, _ *actor) {
				bob.silent(60, 63, session.NetworkChanged).event(63, session.NetworkChanged, "").has(59, 65, upLoses(0.6), downLoses(0.6))
				bob.recovers(63, 30, 100).sendsLess(63, 90)
			},
			[]want{{60, 63, verdict.NetworkChange, "Bob", "Bob's network changed; media was back after 3 s", "Bob Alice Carol"}},
		},
		{
			"a hang-up without network", func(_ *scene, _, bob, _ *actor) { bob.silent(60, 63.5, "").ends(63.6, session.Left) },
			[]want{{60, 63, verdict.Connection, "Bob", "Bob's connection was lost", "*"}},
		},
		{
			"a quick change of network", func(_ *scene, _, bob, _ *actor) {
				bob.event(61, session.NetworkChanged, "").has(60, 61, upLoses(1), downLoses(1))
			},
			[]want{{60, 61, verdict.NetworkChange, "Bob", "Bob's network changed; media was back after * s", "*"}},
		},
		{
			"a change of network with a new session", func(s *scene, _, bob, _ *actor) {
				bob.silent(60, 68, "").ends(68, session.Replaced).Client.Network = "wifi"
				s.join("Bob", "a", 68).Client.Network = "cellular"
			},
			[]want{{60, 68, verdict.NetworkChange, "Bob", "Bob's network changed; media was back after 8 s", "Bob Bob' Alice Carol"}},
		},
		{
			"a drop", func(_ *scene, _, bob, _ *actor) { bob.silent(60, 72, "").recovers(72, 20, 100) },
			[]want{{60, 72, verdict.Connection, "Bob", "Bob's connection dropped; media was back after 12 s", "Bob Alice Carol"}},
		},
		{
			"a drop and a new session, at the second attempt", func(s *scene, _, bob, _ *actor) {
				bob.silent(60, 80, "").ends(80, session.ConnectionLost)
				s.join("Bob", "b", 85).ends(95, session.NeverConnected).events = nil
				s.join("Bob", "b", 100)
			},
			[]want{{60, 100, verdict.Connection, "Bob", "Bob's connection dropped; Bob joined again after 40 s", "Bob Bob'' Alice Carol"}},
		},
		{
			"closing the tab", func(_ *scene, _, bob, _ *actor) { bob.silent(60, 80, "").ends(80, session.ConnectionLost) },
			[]want{{60, 80, verdict.Connection, "Bob", "Bob's connection was lost", "Bob *"}},
		},
		{
			"signalling is lost, and a new session follows", func(s *scene, _, bob, _ *actor) {
				bob.event(60, session.Disconnected, "").ends(62, session.ConnectionLost)
				s.join("Bob", "b", 70)
			},
			[]want{{60, 70, verdict.Connection, "Bob", "Bob's connection dropped; Bob joined again after 10 s", "Bob Bob' *"}},
		},
		{
			"media never connects", func(s *scene, _, _, _ *actor) {
				s.join("Dan", "a", 60).ends(75, session.NeverConnected).events = nil
				s.join("Dan", "a", 80).ends(95, session.NeverConnected).events = nil
			},
			[]want{{60, 95, verdict.Connection, "Dan", "Dan's media never connected", "Dan"}},
		},
	})
}

// starve lets a node stand still, with all that its clients and the other nodes see of it.
func (s *scene) starve(node string, from, to float64) {
	for _, a := range s.actors {
		if a.legs[0].node == node {
			a.has(from, to, load(0.3, 600), freezes(500), seesFreezes).has(from+1, to+1, upLoses(0.1), downLoses(0.1), rtt(800)).recovers(to, 25, 100)
		} else {
			a.has(from, to+1, over(session.Path{From: regions[node], Unrepaired: 0.1, FrozenMs: 500}), seesFreezes)
		}
	}
}

// kill ends the legs on a node, and shows the others a dead link.
func (s *scene) kill(node string, at float64) {
	for _, a := range s.actors {
		if a.legs[0].node == node {
			a.ends(at, "")
		} else {
			a.event(at, session.NodeLost, node).has(at, at+8, over(session.Path{From: regions[node], FrozenMs: 1000}), seesFreezes)
		}
	}
}

func TestNodesAndLinks(t *testing.T) {
	lossyLink := func(s *scene, from, to float64) {
		for _, a := range s.actors {
			other := map[string]string{"a": "b", "b": "a"}[a.legs[0].node]
			a.has(from, to, over(session.Path{From: regions[other], RTTMs: 90, Loss: 0.3, Unrepaired: 0.06}), seesFreezes).recovers(to, 15, 300)
		}
	}
	check(t, []story{
		{
			"a lossy link", func(s *scene, _, _, _ *actor) { lossyLink(s, 60, 90) },
			[]want{{60, 90, verdict.Link, "eu us", "The link between eu and us lost 30 % (6 % after repair); * received the other side badly", "*"}},
		},
		{
			"a lossy link in a large room", func(s *scene, _, _, _ *actor) { s.crowd(37, "a"); lossyLink(s, 60, 90) },
			[]want{{60, 90, verdict.Link, "eu us", "*; 40 of 40 received the other side badly", "*"}},
		},
		{
			"a link stands still", func(_ *scene, alice, _, _ *actor) { alice.has(60, 64, over(session.Path{From: "eu", FrozenMs: 1000})) },
			[]want{{60, 64, verdict.Link, "eu eu", "A link between two nodes in eu held media back for *; Alice received the other side badly", "Alice"}},
		},
		{
			"a detour", func(_ *scene, alice, _, _ *actor) {
				alice.has(0, 180, over(session.Path{From: "us", RTTMs: 90})).has(60, 90, over(session.Path{From: "us", Via: "asia", RTTMs: 250}))
			},
			[]want{{60, 90, verdict.Link, "eu us", "The link between eu and us was bad; media for Alice took a detour through asia", "Alice"}},
		},
		{
			"two nodes lose each other", func(_ *scene, alice, bob, _ *actor) {
				alice.event(60, session.NodeLost, "b")
				bob.event(60, session.NodeLost, "a")
			},
			[]want{{60, 63, verdict.Link, "eu us", "The link between eu and us was interrupted; *", "Alice Bob"}},
		},
		{
			"a starved node", func(s *scene, _, _, _ *actor) { s.starve("b", 60, 90) },
			[]want{{60, 90, verdict.BusyNode, "b", "Node b in us was too busy: it stalled for 60 % of the time; that disturbed the media of Bob and Carol", "Bob Carol Alice"}},
		},
		{
			"a starved node that others take for lost", func(s *scene, alice, bob, _ *actor) {
				s.crowd(20, "b")
				s.starve("b", 60, 90)
				alice.event(65, session.NodeLost, "b")
				bob.silent(70, 74, "")
			},
			[]want{{60, 90, verdict.BusyNode, "b", "* of 22 of 23", "* Alice"}},
		},
		{
			"a detour around a starved node", func(s *scene, alice, _, _ *actor) {
				alice.has(0, 180, over(session.Path{From: "us", RTTMs: 90})).has(90, 130, over(session.Path{From: "us", Via: "asia", RTTMs: 250}))
				s.starve("b", 60, 90)
			},
			[]want{{60, 90, verdict.BusyNode, "b", "*", "*"}},
		},
		{
			"a node is suspended", func(s *scene, alice, _, _ *actor) {
				s.all(60, 65, load(0, 1000), alice)
				alice.event(60, session.NodeLost, "b").has(60, 65, over(session.Path{From: "us", FrozenMs: 1000}), seesFreezes)
			},
			[]want{{60, 65, verdict.BusyNode, "b", "*", "*"}},
		},
		{
			"a node at full load loses packets", func(s *scene, alice, _, _ *actor) {
				s.all(0, 180, load(0.98, 0), alice)
				s.all(60, 90, upLoses(0.1), alice)
			},
			[]want{{60, 90, verdict.BusyNode, "b", "*it used 98 % of its CPU and lost packets*", "*"}},
		},
		{
			"one client of a node at full load loses packets", func(s *scene, _, bob, _ *actor) {
				s.all(0, 180, load(0.98, 0))
				bob.losesUp(60, 90, 0.12)
			},
			[]want{{60, 90, verdict.Upload, "Bob", "*", "*"}},
		},
		{
			"a node's own network", func(s *scene, _, _, _ *actor) {
				for _, a := range s.crowd(20, "c") {
					a.losesDown(60, 90, 0.1)
				}
			},
			[]want{{60, 90, verdict.Connection, "c", "20 clients of node c in asia had a bad connection at once; *", "c*"}},
		},
		{
			"a killed node", func(s *scene, _, bob, carol *actor) {
				s.kill("b", 60)
				bob.moves(62, "a").silent(60, 62, session.NodeLost).recovers(62, 30, 100)
				carol.moves(63, "c").silent(60, 63, session.NodeLost).sendsLess(63, 90)
			},
			[]want{{60, 63, verdict.FailedNode, "b", "Node b in us failed; * had no media for up to * s", "* Alice"}},
		},
		{
			"a killed node, a new session and one who stays away", func(s *scene, _, _, _ *actor) {
				s.kill("b", 60)
				s.join("Bob", "a", 75).silent(60, 75.3, session.NodeLost)
			},
			[]want{{60, 75, verdict.FailedNode, "b", "Node b in us failed; Bob had no media for 15 s; Carol did not come back", "* Alice"}},
		},
		{
			"a killed node in a large room", func(s *scene, _, _, _ *actor) {
				s.crowd(20, "b")
				s.kill("b", 60)
				for _, a := range s.actors[1:] {
					a.moves(62, "a").silent(60, 62, session.NodeLost)
				}
			},
			[]want{{60, 62, verdict.FailedNode, "b", "Node b in us failed; 22 of 23 had no media for up to 2 s", "* Alice"}},
		},
		{
			"a node stops under its clients", func(s *scene, _, bob, carol *actor) {
				bob.ends(60, session.NodeStopped)
				carol.ends(60, session.NodeStopped)
				s.join("Bob", "a", 64)
				s.join("Carol", "a", 64)
			},
			[]want{{60, 64, verdict.FailedNode, "b", "Node b in us stopped; Bob and Carol had no media for up to 4 s", "Bob Bob' Carol Carol'"}},
		},
		{
			"a link and an upload at once", func(s *scene, _, bob, _ *actor) { lossyLink(s, 60, 90); bob.losesUp(60, 90, 0.12) },
			[]want{{60, 90, verdict.Link, "eu us", "*", "*"}, {60, 90, verdict.Upload, "Bob", "*", "*"}},
		},
		{
			"a starved node and a download elsewhere", func(s *scene, alice, _, _ *actor) { s.starve("b", 60, 90); alice.losesDown(70, 100, 0.1) },
			[]want{{60, 90, verdict.BusyNode, "b", "*", "*"}, {70, 100, verdict.Download, "Alice", "*", "*"}},
		},
		{
			"a starved node within a long bad upload", func(s *scene, _, bob, _ *actor) { bob.losesUp(30, 140, 0.1); s.starve("b", 60, 90) },
			[]want{{30, 140, verdict.Upload, "Bob", "*", "*"}, {60, 90, verdict.BusyNode, "b", "*", "*"}},
		},
		{
			"an upload, a download and a device at once", func(_ *scene, alice, bob, carol *actor) {
				bob.losesUp(60, 90, 0.12)
				alice.losesDown(60, 90, 0.1)
				carol.has(60, 90, films(3))
			},
			[]want{{60, 90, verdict.Upload, "Bob", "*", "*"}, {60, 90, verdict.Download, "Alice", "*", "*"}, {60, 90, verdict.Device, "Carol", "*", "*"}},
		},
	})
}

// A node that wakes up samples a client which has meanwhile failed over. That stall is not the new node's.
func TestStallOfAFormerNode(t *testing.T) {
	got := verdict.Judge([]session.Timeline{{
		Who: session.Who{Session: "PA_a", Identity: "Alice"}, Began: second(0), Until: second(20), Reason: session.Left,
		Stays: []session.Stay{
			{Node: "a", Region: "eu", Began: second(0), Until: second(13), Reason: session.ConnectionLost},
			{Node: "b", Region: "us", Began: second(8), Until: second(20), Reason: session.Left},
		},
		Samples: []session.Sample{{At: second(13), SpanMs: 8000, MOS: 1, Node: session.NodeLoad{StallMs: 6000}}},
	}})
	if len(got) != 1 || got[0].Cause != verdict.BusyNode || got[0].Node != "a" {
		t.Errorf("want node a to be busy, got%s", describe(got))
	}
}

// Nothing proves that media flowed after the last write of a node that nobody saw fail.
func TestKilledNodeWithoutWitnesses(t *testing.T) {
	for phase := 0.0; phase < 5; phase += 0.25 {
		s, _, bob, carol := newScene(phase)
		s.only(bob, carol)
		s.kill("b", 60)
		s.join("Bob", "a", 63)
		s.join("Carol", "a", 64)
		timelines := s.timelines()
		w := want{timelines[0].Until.Sub(opening).Seconds(), 64, verdict.FailedNode, "b", "Node b in us failed; * had no media for up to *", "*"}
		if got := verdict.Judge(timelines); len(got) != 1 || !w.matches(got[0]) || got[0].From.After(second(60)) {
			t.Errorf("phase %v: want %+v, got%s", phase, w, describe(got))
		}
	}
}

func TestStalls(t *testing.T) {
	check(t, []story{
		{
			"a download that queues", func(_ *scene, _, bob, _ *actor) { bob.stalls(60, 64, "downlink") },
			[]want{{60, 64, verdict.Download, "Bob", "Bob's download stalled for 4 s; Bob received nothing", "Bob"}},
		},
		{
			"a download that drops", func(_ *scene, _, bob, _ *actor) { bob.stalls(60, 66, "downlink").losesDown(60, 66, 0.9) },
			[]want{{60, 66, verdict.Download, "Bob", "Bob's download stalled for 6 s*", "Bob"}},
		},
		{
			"an upload that drops", func(_ *scene, _, bob, _ *actor) { bob.stalls(60, 62.5, "uplink").losesUp(60, 62.5, 1) },
			[]want{{60, 62.5, verdict.Upload, "Bob", "Bob's upload stalled for 2.5 s*", "*"}},
		},
		{
			"a stall in a long loss", func(_ *scene, _, bob, _ *actor) { bob.stalls(70, 74, "downlink").losesDown(60, 90, 0.1) },
			[]want{{60, 90, verdict.Download, "Bob", "Bob's download lost 10 %*", "Bob"}},
		},
		{"a short one without harm", func(_ *scene, _, bob, _ *actor) { bob.stalls(60, 61.5, "downlink") }, nil},
	})
}
