package scene

import (
	"cmp"
	"image"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// MaxSounds is the number of sources that are heard at once.
const MaxSounds = 32

const (
	speakerHold = 2 * time.Second // the least time between two changes of the speaker
	legGrace    = time.Second     // a leg writes an event each second, so its media may go on this long after the last
	endSlack    = 5 * time.Second // an Ended event counts unless another leg goes on for longer
	openingCut  = time.Second     // scenes that end before this time are the room being listed, and are not shown
	maxMillis   = 1 << 40         // keeps times from overflowing
)

// Events that the director adds to those of the timeline.
const (
	legExpired timeline.Type = "\x00leg expired"
	gapClosed  timeline.Type = "\x00gap closed"
)

// Options are the choices that the timeline does not make.
type Options struct {
	Canvas      image.Point
	Layout      string        // at the start; "": that of the first leg
	FixedLayout bool          // Layout events are ignored
	From        time.Duration // scenes before this time are not needed
	Live        bool          // what lies after a backdated end may have been shown, and stays
}

// leg is the state of the room as one node saw it.
type leg struct {
	first, last time.Duration
	expired     bool
	present     map[string]bool // by identity
	files       []File          // open, at most one for a source
	muted       map[muteKey]bool
}

type muteKey struct {
	identity, source string
	kind             timeline.Kind
}

type person struct {
	identity, name string
	order          int           // of first appearance
	spoke          time.Duration // when last; -1 if never
	declined       bool
	audience       bool
	plain          bool
}

type gap struct {
	leg   int
	until time.Duration
}

type cue struct {
	*timeline.Event
	leg int
}

type director struct {
	Options
	plan   *Plan
	layout Layout
	legs   []leg
	people map[string]*person
	gaps   []gap
	end    time.Duration // of an Ended event that is backdated by more than endSlack; 0: none

	speakers []string // of the latest Speaking event
	speaker  string
	since    time.Duration // of speaker
	crowded  bool          // the latest scene left out a sound
}

func millis(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), maxMillis)) * time.Millisecond
}

// Direct makes the plan of a recording from the events of its legs, which are given in the order of their numbers.
func Direct(legs [][]timeline.Event, o Options) *Plan {
	d := &director{Options: o, plan: &Plan{Ends: map[string]time.Duration{}}, people: map[string]*person{}, layout: Layout{Name: Grid}}
	d.setLayout(o.Layout)
	cues := d.cues(legs)
	changed := true
	for i, c := range cues {
		now := millis(c.At)
		changed = d.apply(c, now) || changed
		changed = d.chooseSpeaker(now) || changed
		if next := i + 1; changed && (next == len(cues) || cues[next].At > c.At && millis(cues[next].At) > max(o.From, openingCut)) {
			d.add(d.scene(now))
			changed = false
		}
	}
	if len(d.plan.Scenes) == 0 {
		d.add(d.scene(0))
	}
	if d.end > 0 && !o.Live {
		d.plan.Horizon = d.end
	}
	return d.plan
}

// cues returns all events in the order of time, and notes how far each leg got.
func (d *director) cues(legs [][]timeline.Event) (cues []cue) {
	for i, events := range legs {
		l := leg{first: millis(maxMillis), present: map[string]bool{}, muted: map[muteKey]bool{}}
		for k := range events {
			e := &events[k]
			cues, l.last = append(cues, cue{e, i}), max(l.last, millis(e.At))
			if e.Type == timeline.File && e.Lead > 0 {
				takeover := *e
				takeover.At = (millis(e.At) + millis(e.Lead)).Milliseconds()
				cues[len(cues)-1].Event = &takeover
			}
			if e.Type == timeline.Gap { // it lies before the leg that reports it
				cues = append(cues, cue{&timeline.Event{At: millis(e.Until).Milliseconds(), Type: gapClosed}, i})
			} else {
				l.first = min(l.first, millis(e.At))
			}
		}
		cues = append(cues, cue{&timeline.Event{At: (l.last + legGrace).Milliseconds(), Type: legExpired}, i})
		d.legs, d.plan.Horizon = append(d.legs, l), max(d.plan.Horizon, l.last)
	}
	cues = slices.DeleteFunc(cues, func(c cue) bool { return millis(c.At) > d.plan.Horizon })
	slices.SortStableFunc(cues, func(a, b cue) int { return cmp.Compare(a.At, b.At) })
	return cues
}

// apply reports whether the event may change the scene.
func (d *director) apply(c cue, now time.Duration) bool {
	l := &d.legs[c.leg]
	switch c.Type {
	case timeline.Began:
		if d.plan.Start.IsZero() {
			d.plan.Start = c.Start
		}
		if c.leg == 0 && d.Layout == "" {
			d.setLayout(c.Layout)
		}
	case timeline.Layout:
		if !d.FixedLayout {
			d.setLayout(c.Layout)
		}
	case timeline.Gap:
		d.gaps = append(d.gaps, gap{c.leg, millis(c.Until)})
	case timeline.Joined:
		l.present[c.Identity], d.person(c.Identity).name, d.plan.Attended = true, c.Name, true
		d.person(c.Identity).plain = c.Plain
		d.person(c.Identity).audience = c.Audience
	case timeline.Left:
		delete(l.present, c.Identity)
		d.closeFiles(l, now, func(f File) bool { return f.Identity == c.Identity })
	case timeline.Consent:
		d.person(c.Identity).declined = c.Answer == "no"
	case timeline.File:
		if c.File == "" {
			return false
		}
		d.closeFiles(l, now, func(f File) bool { return f.Identity == c.Identity && f.Source == c.Source })
		f := File{c.File, d.person(c.Identity).identity, c.Source, c.Kind, c.Encrypted, now - millis(c.Lead), c.Channel}
		l.files, d.plan.Files, l.present[c.Identity] = append(l.files, f), append(d.plan.Files, f), true
	case timeline.FileEnded:
		d.closeFiles(l, now, func(f File) bool { return f.Name == c.File })
	case timeline.Muted, timeline.Unmuted:
		l.muted[muteKey{c.Identity, c.Source, c.Kind}] = c.Type == timeline.Muted
		l.muted[muteKey{c.Identity, "", c.Kind}] = c.Type == timeline.Muted
	case timeline.Speaking:
		d.speakers = c.Speakers
		for _, identity := range c.Speakers {
			if p := d.people[identity]; p != nil {
				p.spoke = now
			}
		}
		return d.crowded
	case timeline.Ended:
		// It is dated when the last participant left, which may be long before the room closed. Only the latest leg is believed in that.
		if now >= d.plan.Horizon-endSlack {
			d.plan.Ended = true
		} else if c.leg == len(d.legs)-1 && l.last >= d.plan.Horizon-endSlack {
			d.plan.Ended, d.end = true, max(now, time.Millisecond)
		}
		return false
	case legExpired:
		l.expired = true
		d.closeFiles(l, now, func(File) bool { return true })
	case gapClosed:
		d.gaps = slices.DeleteFunc(d.gaps, func(g gap) bool { return g.until <= now })
	default:
		return false
	}
	return true
}

// setLayout ignores a name that this release does not know.
func (d *director) setLayout(name string) {
	if layout, err := ParseLayout(name); err == nil {
		d.layout = layout
	}
}

func (d *director) person(identity string) *person {
	if d.people[identity] == nil {
		d.people[identity] = &person{identity: identity, order: len(d.people), spoke: -1}
	}
	return d.people[identity]
}

func (d *director) closeFiles(l *leg, now time.Duration, ends func(File) bool) {
	for _, f := range l.files {
		if ends(f) {
			d.plan.Ends[f.Name] = now
		}
	}
	l.files = slices.DeleteFunc(l.files, ends)
}

// chooseSpeaker reports whether the speaker changed. A speaker stays while speaking, and through a silence.
func (d *director) chooseSpeaker(now time.Duration) bool {
	if len(d.speakers) == 0 || slices.Contains(d.speakers, d.speaker) || d.speaker != "" && now < d.since+speakerHold {
		return false
	}
	d.speaker, d.since = d.speakers[0], now
	return true
}

func (d *director) add(s Scene) {
	switch n := len(d.plan.Scenes); {
	case n == 0:
		s.At = 0
	case d.plan.Scenes[n-1].Same(&s):
		return
	}
	d.plan.Scenes = append(d.plan.Scenes, s)
}
