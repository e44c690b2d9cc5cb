package recording

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// maxNamed limits the users without media that a leg notes, because all nodes are told of them.
// The timeline has the others.
const maxNamed = 1000

// leg writes the files of one node's stretch of a recording. One goroutine uses it.
type leg struct {
	s      *Service
	id     string
	zero   time.Time // of the timeline, with a reading of this node's monotonic clock
	upload *storage.Upload
	gap    chan timeline.Event // gets the gap before this leg
	window *window             // nil unless the recording is transient

	file    io.WriteCloser // the timeline
	pending []byte         // its lines since the last flush
	written time.Duration  // when lines were last written
	eager   bool           // each flush writes a line, because the composer follows the timeline closely

	layout   string
	speakers []string
	people   map[mesh.Identity]*person
	sources  map[mesh.SourceID]*source
	files    int
	warning  string                   // the first fault of a source
	users    map[mesh.Identity]string // whose media is in the files, or whose name is in the timeline
}

// person is a participant as the timeline has it.
type person struct {
	id           mesh.ParticipantID
	name, answer string
	answeredBy   string
	audience     bool
	joined       bool // The timeline has it as present.
	clock        *track.Clock
}

func (r *Recording) legName() string { return timeline.Leg(r.Leg, string(r.Node)) }

func (j *job) beginLeg(ctx context.Context, r *Recording) error {
	upload, err := j.s.spool.Begin(j.s.storage, path.Join(r.Folder(), r.legName()))
	if err != nil {
		return err
	}
	l := &leg{
		s: j.s, id: r.ID, zero: time.Now().Add(-max(0, time.Since(r.StartedAt))), upload: upload, gap: make(chan timeline.Event, 1), layout: r.Request.Job.Layout,
		people: map[mesh.Identity]*person{}, sources: map[mesh.SourceID]*source{}, users: map[mesh.Identity]string{},
		eager: r.Request.Job.Fragmented(),
	}
	if l.file, err = upload.Create(timeline.FileName); err != nil {
		upload.Close()
		return err
	}
	if j.leg = l; r.Transient() {
		l.window = new(window)
		j.wg.Go(func() { j.trim(ctx, l, path.Join(r.ID, r.legName())) })
	}
	began := l.now()
	if !r.Records() {
		began = r.Duration()
	}
	l.addAt(began, timeline.Event{
		Type: timeline.Began, Format: timeline.Format, Recording: r.ID, Project: string(r.project()), Room: r.Request.Room.Local(), Node: string(r.Node),
		Start: r.StartedAt, Policy: string(r.Policy), Layout: l.layout,
	})
	if r.SeenAt.After(r.StartedAt) && !r.Handover && r.Records() {
		j.wg.Go(func() { l.gap <- j.s.gapBefore(ctx, r, began) })
	}
	if !j.s.cfg.shared() && r.lasts() {
		j.follow(ctx)
	}
	return l.flush()
}

func (l *leg) now() time.Duration { return time.Since(l.zero) }

func (l *leg) add(e timeline.Event) { l.addAt(l.now(), e) }

func (l *leg) addAt(at time.Duration, e timeline.Event) {
	e.At = max(0, at.Milliseconds())
	l.pending = timeline.Append(l.pending, e)
}

// apply writes what has changed in the room, and begins and ends the files of sources.
func (l *leg) apply(r *Recording, scene *Scene) (err error) {
	if layout := r.Request.Job.Layout; layout != l.layout {
		l.layout = layout
		l.add(timeline.Event{Type: timeline.Layout, Layout: layout})
	}
	people, sources := map[mesh.Identity]*mesh.Participant{}, map[mesh.SourceID]bool{}
	for i := range scene.People {
		p := &scene.People[i]
		if !r.Request.concerns(p) {
			continue
		}
		people[p.Identity] = p
		who := l.applyPerson(r, p)
		for k := range p.Sources {
			if s := &p.Sources[k]; r.Request.wants(p, s) {
				sources[s.ID] = true
				err = cmp.Or(err, l.applySource(r, p, s, scene.Media[s.ID], who.clock))
			}
		}
	}
	for id, s := range l.sources {
		if !sources[id] {
			err = cmp.Or(err, l.endSource(s))
			delete(l.sources, id)
		}
	}
	for identity, who := range l.people {
		p := people[identity]
		if who.joined && (p == nil || !r.shows(p)) {
			who.joined = false
			l.add(timeline.Event{Type: timeline.Left, Identity: string(identity)})
		}
		if p == nil {
			delete(l.people, identity)
		}
	}
	var speakers []string
	for _, identity := range scene.Speakers {
		if p := people[identity]; p != nil && r.mayTake(p) && r.Request.Kind != OfMedia { // its picture does not follow the speaker
			speakers = append(speakers, string(identity))
		}
	}
	if !slices.Equal(speakers, l.speakers) {
		l.speakers = speakers
		l.add(timeline.Event{Type: timeline.Speaking, Speakers: speakers})
	}
	return err
}

func (l *leg) applyPerson(r *Recording, p *mesh.Participant) *person {
	who := l.people[p.Identity]
	audience := r.Request.Kind == OfRoom && (p.Helper() || !p.Permission.CanPublish)
	about := timeline.Event{Identity: string(p.Identity)}
	if user := userOf(p); user != about.Identity {
		about.User = user
	}
	joined := who != nil && who.joined
	if r.shows(p) && (!joined || who.name != p.Name || who.audience != audience) {
		e := about
		e.Type, e.Name, e.Audience, joined = timeline.Joined, p.Name, audience, true
		e.Plain = p.Name == "" && p.Kind == "ingress" && p.Attributes[mesh.IngressAttribute] != ""
		l.add(e)
	}
	if who == nil || who.id != p.ID { // it may have returned on another device, with another clock
		who = &person{id: p.ID, clock: track.NewClock()}
		l.people[p.Identity] = who
	}
	who.name, who.audience, who.joined = p.Name, audience, joined
	if len(l.users) < maxNamed {
		l.users[p.Identity] = userOf(p)
	}
	if answer := answerOf(p); answer != "" && (answer != who.answer || answeredBy(p, r.Node) != who.answeredBy) {
		who.answer, who.answeredBy = answer, answeredBy(p, r.Node)
		about.Type, about.Answer, about.Policy = timeline.Consent, answer, string(r.Policy)
		l.add(about)
		l.s.deps.Audit(audit.Entry{
			Project: r.project(), Actor: who.answeredBy, Identity: string(p.Identity), Action: audit.RecordingConsent,
			Object: audit.Recording(r.Request.Room.Local(), r.ID), Change: "policy=" + string(r.Policy) + " answer=" + answer, Outcome: audit.OK,
		})
	}
	return who
}

// answerOf returns "yes", "no", "none" for a participant who was told and has not answered, or "" for one who does not know of the recording yet.
func answerOf(p *mesh.Participant) string {
	switch answer := p.Attributes[mesh.ConsentAttribute]; {
	case p.Attributes[mesh.RecordingAttribute] == "":
		return ""
	case answer == mesh.ConsentYes || answer == mesh.ConsentNo:
		return answer
	}
	return "none"
}

// answeredBy returns the actor of a participant's answer for the audit log. Without an answer it is the node that records.
func answeredBy(p *mesh.Participant, node mesh.NodeID) string {
	if answerOf(p) == "none" {
		return "node:" + string(node)
	}
	return cmp.Or(p.Attributes[mesh.ConsentByAttribute], "user")
}

// mayTake reports whether a participant has been told of the recording, and may be in it.
func (r *Recording) mayTake(p *mesh.Participant) bool {
	return p.Recordable(r.Policy) && (r.Transient() || !p.OnlyBroadcast())
}

// shows reports whether the composer may give a participant a tile. A live output has an audience, which learns
// nothing of those who have not consented.
func (r *Recording) shows(p *mesh.Participant) bool { return r.mayTake(p) || !r.Request.live() }

// flush writes what has arrived since the last time.
func (l *leg) flush() (err error) {
	for _, s := range l.sources {
		err = cmp.Or(err, l.flushSource(s))
	}
	select {
	case gap := <-l.gap:
		if gap.At < gap.Until {
			l.pending = timeline.Append(l.pending, gap)
		}
	default:
	}
	if len(l.pending) == 0 && (l.eager || l.now()-l.written > time.Second-flushInterval/2) {
		l.add(timeline.Event{Type: timeline.Alive})
	}
	if len(l.pending) > 0 {
		_, problem := l.file.Write(l.pending)
		err, l.pending, l.written = cmp.Or(err, problem), l.pending[:0], l.now()
	}
	return err
}

// usersBeside returns the known users with those of this leg, or nil if it has no others.
func (l *leg) usersBeside(known map[mesh.Identity]string) map[mesh.Identity]string {
	for identity := range l.users {
		if _, ok := known[identity]; !ok {
			all := maps.Clone(l.users)
			maps.Copy(all, known)
			return all
		}
	}
	return nil
}

// closeFiles ends the files of all sources.
func (l *leg) closeFiles() (err error) {
	for _, s := range l.sources {
		err = cmp.Or(err, l.endSource(s))
	}
	return err
}

// close ends the leg, and the recording if it has been stopped.
func (l *leg) close(r *Recording, last bool) error {
	err := cmp.Or(l.closeFiles(), l.flush())
	if last {
		l.addAt(r.Duration(), timeline.Event{Type: timeline.Ended, Reason: r.Error})
		err = cmp.Or(err, l.flush())
	}
	err = errors.Join(err, l.file.Close())
	l.upload.Close()
	return err
}
