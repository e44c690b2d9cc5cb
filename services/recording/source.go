package recording

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// maxMalformed is the number of a source's malformed frames that is not worth a warning.
const maxMalformed = 10

// source is a source as the timeline has it.
type source struct {
	about   timeline.Event    // Identity, Source, Kind
	media   *rtpstream.Source // nil unless it is to be recorded
	config  track.Config
	take    *take         // nil unless it is
	former  *take         // nil unless take is about to replace it (window.go)
	begun   bool          // take has a file
	since   time.Duration // when that file began, or else take
	channel timeline.Channel
	muted   bool
	skipped string // the reason that was last written
}

// take writes one file of a source.
type take struct {
	*track.Recorder
	counted track.Stats
}

func kindOf(s *mesh.Source) timeline.Kind {
	switch {
	case s.Type == mesh.SourceScreenShareAudio && s.Kind == mesh.Audio:
		return timeline.ScreenAudio
	case s.Kind == mesh.Audio:
		return timeline.Microphone
	case s.Type == mesh.SourceScreenShare:
		return timeline.Screen
	}
	return timeline.Camera
}

// applySource records media as a source's from now on. It is nil if the source may not be recorded.
func (l *leg) applySource(r *Recording, p *mesh.Participant, info *mesh.Source, media *rtpstream.Source, clock *track.Clock) error {
	s := l.sources[info.ID]
	if s == nil {
		s = &source{about: timeline.Event{Identity: string(p.Identity), Source: string(info.ID), Kind: kindOf(info)}}
		s.channel, _ = r.Request.route(p, info)
		l.sources[info.ID] = s
	}
	if info.Muted != s.muted {
		e := s.about
		if s.muted, e.Type = info.Muted, timeline.Unmuted; s.muted {
			e.Type = timeline.Muted
		}
		l.add(e)
	}
	switch {
	case r.mayTake(p):
	case answerOf(p) == "" || p.Recordable(r.Policy):
		l.skip(s, "the participant has not been told of the recording")
	default:
		l.skip(s, "the participant has not consented")
	}
	if media == s.media {
		return nil
	}
	if err := l.endSource(s); err != nil || media == nil {
		return err
	}
	s.media, s.config = media, track.Config{
		Source: media, Encrypted: info.Encryption != mesh.EncryptionNone, Stereo: info.Stereo,
		Width: info.Width, Height: info.Height, Clock: clock,
		NoReplay: true, // what the node has cached is from before the participant was told
	}
	if err := l.beginTake(s); err != nil {
		l.skip(s, err.Error())
		l.warn(s, "is not recorded: "+err.Error())
		return nil
	}
	s.skipped = ""
	l.users[p.Identity] = userOf(p)
	return nil
}

// beginTake subscribes to a source for another file.
func (l *leg) beginTake(s *source) error {
	c := s.config
	c.Create = func(f track.FileInfo) (io.WriteCloser, error) { return l.create(s, f) }
	recorder, err := track.New(c)
	if s.take, s.begun, s.since = nil, false, l.now(); err == nil {
		s.take = &take{Recorder: recorder}
	}
	return err
}

// endTake ends a take, if there is one, and sets it to nil.
func (l *leg) endTake(t **take) (err error) {
	if *t != nil {
		err = (*t).Close(l.now())
		l.s.metrics.count((*t).Stats(), &(*t).counted)
	}
	*t = nil
	return err
}

// flushSource writes what has arrived of a source.
func (l *leg) flushSource(s *source) (err error) {
	for _, t := range []*take{s.former, s.take} {
		if t != nil {
			err = cmp.Or(err, t.Flush(l.now()))
			l.count(s, t)
		}
	}
	if l.window != nil && s.take != nil {
		err = cmp.Or(err, l.rotate(s))
	}
	return err
}

func userOf(p *mesh.Participant) string {
	return cmp.Or(p.Attributes[mesh.UserAttribute], string(p.Identity))
}

func (l *leg) skip(s *source, reason string) {
	if s.skipped != reason {
		e := s.about
		s.skipped, e.Type, e.Reason = reason, timeline.Skipped, reason
		l.add(e)
	}
}

func (l *leg) warn(s *source, fault string) {
	if l.warning == "" {
		l.warning = "track " + s.about.Source + " " + fault
	}
}

func (l *leg) count(s *source, t *take) {
	l.s.metrics.count(t.Stats(), &t.counted)
	switch {
	case t.counted.Malformed > maxMalformed:
		l.warn(s, "sends frames that are not of its codec: they are left out")
	case t.counted.Jumps > 0:
		l.warn(s, "has timestamps that jump: the times of arrival are used")
	}
}

// create begins a media file.
func (l *leg) create(s *source, f track.FileInfo) (io.WriteCloser, error) {
	l.files++
	e := s.about
	e.Type, e.Codec, e.Encrypted, e.File = timeline.File, f.Codec, s.config.Encrypted, fmt.Sprintf("%s-%d%s", pathElement(e.Source), l.files, f.Ext)
	if e.Channel, s.begun, s.since = s.channel, true, f.At; s.former != nil {
		e.Lead = rotateLead.Milliseconds()
	}
	w, err := l.upload.Create(e.File)
	if err != nil {
		return nil, err
	}
	l.addAt(f.At, e)
	return &mediaFile{w, l, e.File}, nil
}

// mediaFile notes its end in the timeline.
type mediaFile struct {
	io.WriteCloser
	leg  *leg
	name string
}

func (f *mediaFile) Close() error {
	f.leg.add(timeline.Event{Type: timeline.FileEnded, File: f.name})
	if f.leg.window != nil {
		f.leg.window.add(f.name, f.leg.now())
	}
	return f.WriteCloser.Close()
}

func (l *leg) endSource(s *source) error {
	last := s.take
	err := cmp.Or(l.endTake(&s.former), l.endTake(&s.take))
	if s.media = nil; last != nil {
		l.count(s, last)
	}
	return err
}
