package verdict

import (
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/session"
)

// direction is the upload or the download.
type direction struct {
	cause                  Cause
	link                   string // its name in the event of a stall
	of                     func(*point) *session.Direction
	lost, reduced, stopped symptom
}

var (
	up   = &direction{Upload, "uplink", func(p *point) *session.Direction { return &p.Up }, upLoss, upReduced, upStill}
	down = &direction{Download, "downlink", func(p *point) *session.Direction { return &p.Down }, downLoss, downReduced, downPaused}
)

func (d *direction) loss(p *point) float64 { return loss(d.of(p)) }

// explains returns the symptoms that a fault of this direction causes. Its feedback travels the other way, so that video may be reduced too.
func (d *direction) explains() symptom {
	return d.lost | d.stopped | upReduced | downReduced | delayed | badScore
}

// judgePerson reports the faults of a person's network and device.
func (r *room) judgePerson(p *person) {
	absences := r.absences(p)
	var lossy []span
	for _, m := range p.sessions {
		lossy = append(lossy, r.judgeNetwork(m)...)
		r.judgeDelay(m)
		r.judgeDevice(m)
	}
	lossy = union(lossy)
	for _, g := range absences {
		// A short silence is a part of the heavy loss around it.
		if g.is != 0 || g.back != g.of || g.length() > sampleSpan || !touches(lossy, g.wider(sampleSpan+slack)) {
			r.judgeAbsence(g)
		}
	}
}

// judgeNetwork reports loss and lack of bandwidth, and returns the times of the loss.
func (r *room) judgeNetwork(m *member) []span {
	ups, downs := up.losses(m), down.losses(m)
	var lossy []span
	for _, s := range ups {
		m.explain(s.span, downReduced)
		lossy = append(lossy, s.span)
	}
	for _, s := range downs {
		m.explain(s.span, upReduced)
		lossy = append(lossy, s.span)
	}
	downs = r.judgeNarrow(m, down, downs)
	ups = r.judgeNarrow(m, up, ups)

	name := m.person.name
	for _, s := range ups {
		f := &finding{span: s.span, cause: Upload, of: m, text: up.lossText(s)}
		for len(downs) > 0 && downs[0].from < s.from-crowdWithin {
			r.reportDownload(downs[0])
			downs = downs[1:]
		}
		if len(downs) > 0 && downs[0].from <= s.from+crowdWithin && max(downs[0].to-s.to, s.to-downs[0].to) <= crowdWithin {
			f.span, f.cause, f.affected = s.with(downs[0].span), Connection, []*member{m}
			f.text = fmt.Sprintf("%s's connection lost %s of the upload and %s of the download", name, percent(s.typical(up.loss)),
				percent(downs[0].typical(down.loss)))
			m.explain(f.span, down.explains())
			downs = downs[1:]
		}
		r.reportUpload(f, s)
	}
	for _, s := range downs {
		r.reportDownload(s)
	}
	return lossy
}

func (d *direction) losses(m *member) []stretch {
	return gauge{symptoms: d.lost, severe: severeLoss / badLoss, level: func(p *point) float64 { return d.loss(p) / badLoss }}.stretches(m)
}

// judgeNarrow reports the times at which a direction had too little bandwidth. A narrow path loses packets until the rate has been lowered, and a
// lossy path gets less video. So it tells the two apart by which lasted longer, and returns the losses that are faults of their own.
func (r *room) judgeNarrow(m *member, d *direction, losses []stretch) []stretch {
	short := gauge{symptoms: d.reduced | d.stopped, level: func(p *point) float64 { return level(p.shows&(d.reduced|d.stopped) != 0) }}
	absorbed := map[millis]bool{} // by the beginning of the loss
	for _, s := range short.stretches(m) {
		points, to := d.withoutRecovery(s.points)
		s, bad := short.stretch(m, points)
		if !bad {
			continue
		}
		s.to = min(s.to, to)
		near := during(losses, span{s.from - sampleSpan, s.to})
		var lossTime millis
		for _, l := range near {
			lossTime += l.length()
		}
		if len(near) > 0 && (2*lossTime >= s.length() || s.length()-lossTime <= firstProbe) {
			continue
		}
		// A browser's rate stays flat for long after loss, and it also sends less if its processor is slow. So an upload needs more evidence.
		outlasts := len(near) > 0 && s.length()-lossTime > recovery*millis(len(near))
		if d == up && !outlasts && !s.beganWithQueue() {
			continue
		}
		whole := s.span
		for _, l := range near {
			if l.from <= whole.from+crowdWithin || l.length() <= crowdWithin { // Probes overflow the queue for moments.
				absorbed[l.from], s.from = true, min(s.from, l.from)
			}
		}
		r.reportNarrow(d, s)
	}
	return slices.DeleteFunc(losses, func(l stretch) bool { return absorbed[l.from] })
}

// beganWithQueue reports whether an upload's rate fell when its RTT rose.
func (s stretch) beganWithQueue() bool {
	around := during(s.of.points, s.start().wider(sampleSpan+slack))
	queued := slices.ContainsFunc(around, func(p *point) bool { return p.shows&^(p.explained|p.excused)&delayed != 0 })
	return queued && float64(up.medianKbps(s.inner())) <= narrowedTo*float64(around[0].Up.Kbps)
}

// withoutRecovery drops the last points of a lack of bandwidth, in which the rate was already rising. It also returns when it began to.
func (d *direction) withoutRecovery(points []*point) ([]*point, millis) {
	end := points[len(points)-1].to
	// The rate of the fault is taken from the earlier half of its end, which lies before any recovery.
	recent := during(points, span{end - 2*recovery, end})
	floor := float64(d.medianKbps(recent[:(len(recent)+1)/2]))
	rise := func(p *point) float64 { return (float64(d.of(p).Kbps) - floor) / (risenShare*floor + risenKbps) }
	n := len(points)
	for n > 1 && points[n-1].to > end-recovery && rise(points[n-1]) > 1 {
		n--
	}
	last := points[n-1]
	return points[:n], last.to - millis(share(rise(last))*float64(last.length()))
}

func (d *direction) medianKbps(points []*point) int {
	rates := make([]int, len(points))
	for i, p := range points {
		rates[i] = -d.of(p).Kbps // Of two middle rates the lower is taken: the first sample has some of the time before the fault.
	}
	return -median(rates)
}

func (r *room) reportNarrow(d *direction, s stretch) {
	m := s.of
	f := &finding{span: s.span, cause: d.cause, of: m}
	f.text = fmt.Sprintf("%s's %s was too narrow and carried %s", m.person.name, d.cause, rate(d.medianKbps(s.inner())))
	end := m.explain(s.span, d.explains()&^d.lost)
	if d == down {
		if f.affected = []*member{m}; s.shows(downPaused) {
			f.text += "; video was paused"
		} else {
			f.text += "; video was reduced"
		}
	} else {
		r.disturbed = append(r.disturbed, end)
		if !r.addAudience(f, troubled, "saw %s badly") {
			f.text += "; less video was sent than was wanted"
		}
	}
	r.reportPersonal(f)
}

func (r *room) reportDownload(s stretch) {
	m := s.of
	f := &finding{span: s.span, cause: Download, of: m, affected: []*member{m}}
	f.text = down.lossText(s)
	switch {
	case s.shows(downPaused):
		f.text += "; video was paused"
	case s.harmful():
		f.text += "; " + m.person.name + " received the others badly"
	case s.shows(downReduced):
		f.text += "; video was reduced"
	default:
		f.text += mild
	}
	m.explain(s.span, down.explains())
	r.reportPersonal(f)
}

// reportUpload completes a finding on the loss in an upload with those who suffered from it.
func (r *room) reportUpload(f *finding, s stretch) {
	m := s.of
	r.disturbed = append(r.disturbed, m.explain(f.span, up.explains()))
	switch {
	case s.harmful() && touches(m.microphone.on, s.wider(-min(slack, s.length()/2))):
		r.addAudience(f, receiving, "heard %s badly")
	case s.harmful() && !m.microphone.known:
		r.addAudience(f, receiving, "received %s badly")
	case slices.ContainsFunc(s.points, func(p *point) bool { return p.Up.Wanted > session.NoVideo }) && r.addAudience(f, troubled, "saw %s badly"):
	case !s.harmful():
		f.text += mild
	}
	r.reportPersonal(f)
}

// mild ends the text on a loss that was not harmful. A node does not see whether a client's picture stood still.
const mild = "; the score stayed good, but video may have frozen"

// harmful reports whether the loss of a stretch was more than repair hides.
func (s stretch) harmful() bool {
	return s.typical(func(p *point) float64 { return goodMOS - p.MOS }) > goodMOS-audibleMOS || s.shows(badScore)
}

// addAudience adds those of a list of the rolls to a finding, and says what they did. It reports whether there were any.
func (r *room) addAudience(f *finding, list func(*roll) []*member, did string) bool {
	a := r.audienceOf(f.of, f.span, list)
	if a.count > 0 {
		f.text += "; " + a.String() + " " + fmt.Sprintf(did, f.of.person.name)
		f.affected = append(f.affected, a.some...)
	}
	return a.count > 0
}

// reportPersonal reports a finding on a client's connection, which may turn out to be that of a crowd.
func (r *room) reportPersonal(f *finding) {
	if r.report(f); f.cause != NetworkChange {
		n := f.of.stayAt(f.from).node
		n.personal = append(n.personal, f)
	}
}

// judgeDelay reports a round trip far above the usual. The samples do not tell in which direction the queue was.
func (r *room) judgeDelay(m *member) {
	swollen := gauge{symptoms: delayed, level: func(p *point) float64 { return float64(p.addedDelay()) / float64(badDelay) }}
	for _, s := range swollen.stretches(m) {
		r.disturbed = append(r.disturbed, m.explain(s.span, lingering))
		r.reportPersonal(&finding{span: s.span, cause: Connection, of: m, affected: []*member{m}, text: fmt.Sprintf(
			"%s's connection was slow: the RTT rose from %d ms to %.0f ms",
			m.person.name, s.points[0].usualRTT, s.typical(func(p *point) float64 { return float64(p.RTTMs) }),
		)})
	}
}

// judgeDevice reports a camera that gave few frames or none, although the network was in order.
func (r *room) judgeDevice(m *member) {
	still := gauge{symptoms: upStill, severe: severeFreeze / badFreeze, level: func(p *point) float64 { return p.still }}
	for _, s := range still.stretches(m) {
		r.disturbed = append(r.disturbed, m.explain(s.span, upStill|upReduced|badScore))
		f := &finding{span: s.span, cause: Device, of: m, text: m.person.name + "'s camera froze, although the network was fine"}
		fps := s.typical(func(p *point) float64 { return float64(p.Up.FPS) })
		if fps >= 1.5 && fps < fewFPS && s.typical(func(p *point) float64 { return p.shareOf(p.Up.FrozenMs) }) < severeFreeze {
			f.text = fmt.Sprintf("%s's device sent only %.0f frames a second, although the network was fine", m.person.name, fps)
		}
		r.addAudience(f, troubled, "saw %s badly")
		r.report(f)
	}
}
