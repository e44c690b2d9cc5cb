package localroom

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/meridian-sfu/meridian/sfu"
)

type fixedTraffic struct{ now sfu.Traffic }

func (f *fixedTraffic) Traffic() sfu.Traffic { return f.now }

func TestTallyCountsAnAbsenceOnlyAfterAResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all tallies
		var back, gone, short, ringing visit
		want := func(participants int, connected time.Duration) {
			t.Helper()
			if got := all.read()["acme"]; got != (Tally{Participants: participants, Connected: connected}) {
				t.Fatalf("got %+v, want %d participants and %s", got, participants, connected)
			}
		}
		all.begin("acme", &back)
		all.begin("acme", &gone)
		all.begin("other", &short)
		time.Sleep(time.Millisecond)
		all.end("other", &short)
		time.Sleep(10*time.Second - time.Millisecond)
		for _, v := range []*visit{&back, &gone, &ringing} {
			all.setAbsent("acme", v, true)
		}
		time.Sleep(5 * time.Second)
		want(2, 20*time.Second)
		all.setAbsent("acme", &back, false)
		all.end("acme", &gone)
		all.end("acme", &ringing)
		want(1, 25*time.Second)
		time.Sleep(time.Second)
		all.end("acme", &back)
		time.Sleep(time.Second)
		want(0, 26*time.Second)
		if got := all.read()["other"].Connected; got != time.Millisecond {
			t.Errorf("a visit between two readings counts %s", got)
		}
	})
}

func TestTallyKeepsTheBytesOfClosedEndpoints(t *testing.T) {
	var all tallies
	a, b := &fixedTraffic{sfu.Traffic{BytesIn: 1, BytesOut: 20}}, &fixedTraffic{}
	all.addEndpoint("acme", a)
	all.addEndpoint("acme", b)
	all.removeEndpoint("acme", a)
	b.now = sfu.Traffic{BytesIn: 300, BytesOut: 4000}
	if got := all.read()["acme"]; got != (Tally{BytesIn: 301, BytesOut: 4020}) {
		t.Errorf("got %+v", got)
	}
}
