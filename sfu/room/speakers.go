package room

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Speech begins at a loudness of SpeechFrom and continues down to SpeechUntil, both in dB above digital silence.
const (
	SpeechFrom  = 127 - 45
	SpeechUntil = 127 - 52
)

const (
	takeoverMargin = 4                      // dB by which a participant has to be louder to take over a place
	speakerHold    = 500 * time.Millisecond // how long a participant counts as speaking after the last sound
	dominantAfter  = 700 * time.Millisecond // of speech before a participant can replace the dominant speaker, so that a cough does not
	dominantHold   = time.Second            // least time between two changes of the dominant speaker
	placeHold      = 2 * time.Second        // how long a place is kept after the last sound
	reservePlaces  = 3                      // additional places, for participants who may begin to speak
)

// MicrophoneLevel is the current loudness of a microphone.
type MicrophoneLevel struct {
	Source      mesh.SourceID
	Participant mesh.ParticipantID
	Loudness    uint8 // 0 to 127 dB above silence
}

// Speaker is a participant who is speaking, or has just stopped.
type Speaker struct {
	Participant mesh.ParticipantID
	Level       float32 // 0 to 1, in steps of an eighth
	Active      bool
}

// Speakers ranks the microphones of a room by loudness, with hold times and hysteresis. It knows the microphones whose packets reach this node: those of
// its own participants, and those that other nodes forward to it. The zero value is ready to use once Places is set. It reads no clock.
type Speakers struct {
	// Places is the largest number of simultaneous speakers; at least 1.
	Places int

	microphones   map[mesh.SourceID]*microphone
	reported      map[mesh.ParticipantID]Speaker // the current speakers
	dominant      *microphone                    // the speaker with the highest level, whom clients show most prominently; may be nil
	dominantSince time.Time                      // when it became the dominant speaker
}

type microphone struct {
	MicrophoneLevel
	speechStart time.Time // beginning of speech; pauses shorter than speakerHold do not interrupt it
	lastSpeech  time.Time // when it was last loud enough for speech
	hasPlace    bool      // a speaker's place or an additional one
	speaking    bool      // is among the speakers
}

// Rank takes the loudness of all microphones in the room; microphones that are missing have ended. It returns the speakers that changed, ordered by
// participant.
func (s *Speakers) Rank(now time.Time, heard []MicrophoneLevel) []Speaker {
	if s.microphones == nil {
		s.microphones = map[mesh.SourceID]*microphone{}
	}
	known := make(map[mesh.SourceID]bool, len(heard))
	var order []*microphone
	for _, h := range heard {
		known[h.Source] = true
		m := s.microphones[h.Source]
		if m == nil {
			m = &microphone{}
			s.microphones[h.Source] = m
		}
		m.MicrophoneLevel = h
		if h.Loudness >= SpeechFrom || h.Loudness >= SpeechUntil && m.speaking {
			if m.silence(now) >= speakerHold {
				m.speechStart = now
			}
			m.lastSpeech = now
		}
		order = append(order, m)
	}
	maps.DeleteFunc(s.microphones, func(id mesh.SourceID, _ *microphone) bool { return !known[id] })
	slices.SortFunc(order, func(a, b *microphone) int {
		return cmp.Or(cmp.Compare(b.rank(now), a.rank(now)), cmp.Compare(a.Source, b.Source))
	})
	var speaking []*microphone
	for i, m := range order {
		m.hasPlace = i < s.Places+reservePlaces && m.silence(now) < placeHold
		if m.speaking = i < s.Places && m.silence(now) < speakerHold; m.speaking {
			speaking = append(speaking, m)
		}
	}
	s.chooseDominant(now, speaking)
	return s.update(speaking)
}

// update stores the current speakers, each with the level of their loudest microphone, and returns the changes.
func (s *Speakers) update(speaking []*microphone) (changed []Speaker) {
	before := s.reported
	s.reported = make(map[mesh.ParticipantID]Speaker, len(speaking))
	for _, m := range speaking {
		level := max(s.level(m, len(speaking)), s.reported[m.Participant].Level)
		s.reported[m.Participant] = Speaker{Participant: m.Participant, Level: level, Active: true}
	}
	for id, now := range s.reported {
		if now != before[id] {
			changed = append(changed, now)
		}
	}
	for id := range before {
		if !s.reported[id].Active {
			changed = append(changed, Speaker{Participant: id})
		}
	}
	return sortByParticipant(changed)
}

// Leave removes the participants whose records say that they left, and returns those who were speaking.
func (s *Speakers) Leave(told []mesh.Participant) (changed []Speaker) {
	for i := range told {
		if id := told[i].ID; told[i].State == mesh.StateDisconnected && s.reported[id].Active {
			delete(s.reported, id)
			changed = append(changed, Speaker{Participant: id})
		}
	}
	return changed
}

// Outranked reports whether a microphone need not be forwarded, because louder ones occupy all places.
func (s *Speakers) Outranked(id mesh.SourceID) bool {
	m := s.microphones[id]
	if m == nil || m.hasPlace {
		return false
	}
	taken := 0
	for _, o := range s.microphones {
		if o.hasPlace {
			taken++
		}
	}
	return taken >= s.Places+reservePlaces
}

// Active returns the current speakers, ordered by participant.
func (s *Speakers) Active() []Speaker {
	return sortByParticipant(slices.Collect(maps.Values(s.reported)))
}

func sortByParticipant(list []Speaker) []Speaker {
	slices.SortFunc(list, func(a, b Speaker) int { return cmp.Compare(a.Participant, b.Participant) })
	return list
}

// rank is the value by which places are assigned: the loudness, with a bonus for microphones that have a place. Silent ones rank last.
func (m *microphone) rank(now time.Time) int {
	since := m.silence(now)
	switch {
	case since >= placeHold:
		return int(m.Loudness) - 256
	case m.speaking:
		return max(int(m.Loudness), SpeechUntil) + 2*takeoverMargin
	case m.hasPlace:
		return max(int(m.Loudness), SpeechUntil) + takeoverMargin
	}
	return int(m.Loudness)
}

func (m *microphone) silence(now time.Time) time.Duration {
	if m.lastSpeech.IsZero() {
		return placeHold
	}
	return now.Sub(m.lastSpeech)
}

// chooseDominant chooses the dominant speaker. The previous one keeps that role while speaking, until another participant is clearly louder and has been
// speaking for a while.
func (s *Speakers) chooseDominant(now time.Time, speaking []*microphone) {
	if !slices.Contains(speaking, s.dominant) {
		s.dominant = nil
	}
	for _, m := range speaking {
		long, longer := now.Sub(m.speechStart) >= dominantAfter, s.dominant != nil && now.Sub(s.dominant.speechStart) >= dominantAfter
		louder := s.dominant != nil && m.Loudness >= s.dominant.Loudness+takeoverMargin && now.Sub(s.dominantSince) >= dominantHold
		if s.dominant == nil || long && (louder || !longer) {
			s.dominant, s.dominantSince = m, now
		}
	}
}

// level converts loudness to the level that clients show: 1 from −21 dBov, and an eighth less for every 3 dB below. The dominant speaker gets the highest
// level.
func (s *Speakers) level(m *microphone, speaking int) float32 {
	eighths := func(m *microphone) int { return min(max((int(m.Loudness)-SpeechUntil)/3+1, 1), 8) }
	first := eighths(s.dominant)
	if speaking > 1 {
		first = max(first, 2)
	}
	if m == s.dominant {
		return float32(first) / 8
	}
	return float32(min(eighths(m), first-1)) / 8
}
