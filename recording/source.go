package recording

import (
	"cmp"
	"fmt"
	"io"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/recording/timeline"
	"github.com/meridian-sfu/meridian/recording/track"
)

// maxMalformed is the number of a source's malformed frames that is not worth a warning.
const maxMalformed = 10

// source is a source as the timeline has it.
type source struct {
	about    timeline.Event    // Identity, Source, Kind
	media    *rtpstream.Source // nil unless it is to be recorded
	recorder *track.Recorder   // nil unless it is
	counted  track.Stats
	channel  timeline.Channel
	muted    bool
	skipped  string // the reason that was last written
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
	case p.Recordable(r.Policy):
	case answerOf(p) == "":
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
	encrypted := info.Encryption != mesh.EncryptionNone
	recorder, err := track.New(track.Config{
		Source: media, Encrypted: encrypted, Stereo: info.Stereo, Width: info.Width, Height: info.Height, Clock: clock,
		NoReplay: true, // what the node has cached is from before the participant was told
		Create:   func(f track.FileInfo) (io.WriteCloser, error) { return l.create(s, f, encrypted) },
	})
	if s.media = media; err != nil {
		l.skip(s, err.Error())
		l.warn(s, "is not recorded: "+err.Error())
		return nil
	}
	s.recorder, s.counted, s.skipped = recorder, track.Stats{}, ""
	l.users[p.Identity] = userOf(p)
	return nil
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

func (l *leg) count(s *source) {
	l.s.metrics.count(s.recorder.Stats(), &s.counted)
	switch {
	case s.counted.Malformed > maxMalformed:
		l.warn(s, "sends frames that are not of its codec: they are left out")
	case s.counted.Jumps > 0:
		l.warn(s, "has timestamps that jump: the times of arrival are used")
	}
}

// create begins a media file.
func (l *leg) create(s *source, f track.FileInfo, encrypted bool) (io.WriteCloser, error) {
	l.files++
	e := s.about
	e.Type, e.Codec, e.Encrypted, e.File = timeline.File, f.Codec, encrypted, fmt.Sprintf("%s-%d%s", pathElement(e.Source), l.files, f.Ext)
	e.Channel = s.channel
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
	return f.WriteCloser.Close()
}

func (l *leg) endSource(s *source) (err error) {
	if s.recorder != nil {
		err = s.recorder.Close(l.now())
		l.count(s)
	}
	s.media, s.recorder = nil, nil
	return err
}
