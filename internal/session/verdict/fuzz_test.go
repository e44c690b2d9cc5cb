package verdict_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// oddRoom returns timelines that no node would write. Of 256 values, about oddness are out of their range.
func oddRoom(r *rand.Rand, oddness byte) []session.Timeline {
	odd := func() bool { return r.IntN(256) < int(oddness) }
	moment := func(s float64) time.Time {
		if odd() {
			return oneOf(r, time.Time{}, opening.AddDate(7000, 0, 0), second(r.Float64()*200))
		}
		return second(s)
	}
	number := func(usual ...int) int {
		if odd() {
			return oneOf(r, 0, -1, 1, math.MaxInt, math.MinInt)
		}
		return oneOf(r, usual...)
	}
	share := func(usual ...float64) float64 {
		if odd() {
			return oneOf(r, -1, 7, math.NaN(), math.Inf(1))
		}
		return oneOf(r, usual...)
	}
	direction := func() session.Direction {
		return session.Direction{
			Loss: share(0, 0, 0.05, 0.5), Kbps: number(0, 100, 2000), Layer: session.Layer(number(0, 1, 3)), Wanted: session.Layer(number(0, 3)),
			FPS: number(0, 4, 30, 30), FrozenMs: number(0, 0, 0, 4000),
		}
	}
	all := make([]session.Timeline, r.IntN(16))
	for i := range all {
		t, now := &all[i], r.Float64()*60
		t.Who = session.Who{Session: mesh.ParticipantID(fmt.Sprint("s", i)), Identity: oneOf[mesh.Identity](r, "", "x", "y", "z"), Name: oneOf(r, "", "Bob", "%s")}
		t.Began, t.Client.Network = moment(now), oneOf(r, "", "wifi", "cellular")
		for range r.IntN(3) {
			stay := session.Stay{Node: oneOf[mesh.NodeID](r, "", "a", "b"), Region: oneOf[mesh.Region](r, "", "eu", "us"), Began: moment(now)}
			var s session.Sample
			for n := range r.IntN(20) {
				if now += 5; n == 0 || r.IntN(4) == 0 {
					s = session.Sample{
						SpanMs: number(5000), RTTMs: number(30, 30, 900), Up: direction(), Down: direction(), MOS: share(4.3, 2),
						Node: session.NodeLoad{CPU: share(0.1, 1), StallMs: number(0, 0, 0, 0, 0, 0, 0, 2000)},
						Path: session.Path{
							From: oneOf[mesh.Region](r, "", "eu", "us"), Via: oneOf[mesh.Region](r, "", "asia"), RTTMs: number(50, 200),
							Unrepaired: share(0, 0, 0.1), FrozenMs: number(0, 0, 3000),
						},
					}
				}
				s.At = moment(now)
				t.Samples = append(t.Samples, s)
				if r.IntN(3) == 0 {
					t.Events = append(t.Events, session.Event{
						At: moment(now), LastedMs: number(0, 3000, 20000), Detail: oneOf(r, "", "a", "b", "camera", "microphone", "node_lost", "network_changed"),
						Kind: oneOf(r, session.Joined, session.Connected, session.Published, session.Muted, session.Disconnected, session.NetworkChanged,
							session.Moved, session.Paused, session.Resumed, session.NodeLost, session.NodeUnreachable, session.Stall, session.Outage, session.Ended, "of a later release"),
					})
				}
			}
			stay.Until = moment(now)
			stay.Reason = oneOf(r, "", session.Left, session.ConnectionLost, session.NeverConnected, session.Replaced, session.NodeStopped, session.Failed, "new")
			t.Stays = append(t.Stays, stay)
		}
	}
	return all
}

func FuzzJudge(f *testing.F) {
	for seed := range uint64(300) {
		f.Add(seed, byte(seed%3*seed%100))
	}
	f.Fuzz(func(t *testing.T, seed uint64, oddness byte) {
		r := rand.New(rand.NewPCG(seed, 0))
		room := oddRoom(r, oddness)
		got := verdict.Judge(room)
		if !slices.IsSortedFunc(got, func(a, b verdict.Verdict) int { return a.From.Compare(b.From) }) {
			t.Errorf("not in the order of time:%s", describe(got))
		}
		for _, v := range got {
			twice := len(slices.Compact(slices.Sorted(slices.Values(v.Affected)))) != len(v.Affected)
			if v.To.Before(v.From) || v.Text == "" || v.Cause == "" || v.Affected == nil || twice {
				t.Errorf("malformed: %+v", v)
			}
			if oddness == 0 && (v.From.Before(second(-10)) || v.To.After(second(300))) {
				t.Errorf("outside the call: %+v", v)
			}
		}
		r.Shuffle(len(room), func(i, j int) { room[i], room[j] = room[j], room[i] })
		if again := verdict.Judge(room); !reflect.DeepEqual(got, again) {
			t.Errorf("the order of the timelines matters:%s\nand%s", describe(got), describe(again))
		}
	})
}

// BenchmarkJudge judges an hour of 500 sessions, each of which has a fault in every minute.
func BenchmarkJudge(b *testing.B) {
	room := make([]session.Timeline, 500)
	for i := range room {
		t, node := &room[i], []string{"a", "b", "c"}[i%3]
		t.Session, t.Identity, t.Began = mesh.ParticipantID(fmt.Sprint("s", i)), mesh.Identity(fmt.Sprint("p", i)), opening
		t.Stays = []session.Stay{{Node: mesh.NodeID(node), Region: regions[node], Began: opening, Until: second(3600), Reason: session.Left}}
		t.Events = []session.Event{{At: opening, Kind: session.Published, Detail: "microphone"}}
		for n := range 720 {
			clean := session.Direction{Kbps: 1700, Layer: session.High, Wanted: session.High, FPS: 30}
			s := session.Sample{At: second(float64(5*n + 5)), SpanMs: 5000, RTTMs: 30, Up: clean, Down: clean, MOS: 2}
			s.Path = session.Path{From: "eu", RTTMs: 90, Unrepaired: 0.05}
			if (n+i/3)%12 < 6 {
				[]effect{upLoses(0.12), downLoses(0.12), freezes(1000), getsOnly(session.NoVideo, 70), rtt(900)}[i%5](&s)
			}
			t.Samples = append(t.Samples, s)
		}
	}
	for b.Loop() {
		b.ReportMetric(float64(len(verdict.Judge(room))), "verdicts")
	}
}
