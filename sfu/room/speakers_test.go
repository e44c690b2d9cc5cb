package room

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Step by step: the level of each microphone in −dBov, the speakers shown, and the outranked microphones.
func TestSpeakers(t *testing.T) {
	type step struct {
		after     time.Duration
		levels    map[string]uint8
		active    string
		outranked string
	}
	const ms = time.Millisecond
	levels := func(names string, level uint8, extra map[string]uint8) map[string]uint8 {
		out := map[string]uint8{}
		for n := range strings.SplitSeq(names, "") {
			out[n] = level
		}
		maps.Copy(out, extra)
		return out
	}
	for name, tc := range map[string]struct {
		places int
		steps  []step
	}{
		"one speaks and stops": {1, []step{
			{0, map[string]uint8{"a": 80, "b": 127}, "", ""},
			{300 * ms, map[string]uint8{"a": 30, "b": 127}, "a", ""},
			{300 * ms, map[string]uint8{"a": 50, "b": 127}, "a", ""}, // the end of a word
			{300 * ms, map[string]uint8{"a": 80, "b": 127}, "a", ""}, // a pause
			{300 * ms, map[string]uint8{"a": 80, "b": 127}, "", ""},
			{300 * ms, map[string]uint8{"a": 50, "b": 127}, "", ""}, // not enough to begin
		}},
		"clearly louder": {1, []step{
			{0, map[string]uint8{"a": 30, "b": 90}, "a", ""},
			{300 * ms, map[string]uint8{"a": 30, "b": 28}, "a", ""},
			{300 * ms, map[string]uint8{"a": 30, "b": 20}, "b", ""},
			{300 * ms, map[string]uint8{"a": 30, "b": 31}, "b", ""},
		}},
		"a speaker leaves": {1, []step{
			{0, map[string]uint8{"a": 30, "b": 90}, "a", ""},
			{300 * ms, map[string]uint8{"b": 90}, "", ""},
		}},
		"places for four, seven speak": {1, []step{
			{0, levels("abcdefg", 90, nil), "", ""},
			{300 * ms, levels("abcd", 30, map[string]uint8{"e": 90, "f": 90, "g": 90}), "a", "efg"},
			{300 * ms, levels("abcd", 30, map[string]uint8{"e": 90, "f": 90, "g": 31}), "a", "efg"},
			{300 * ms, levels("abcd", 30, map[string]uint8{"e": 90, "f": 90, "g": 20}), "g", "def"},
			{300 * ms, levels("abd", 30, map[string]uint8{"c": 90, "e": 90, "f": 90, "g": 20}), "g", "cef"}, // d takes over c's place
			{2 * time.Second, levels("bd", 30, map[string]uint8{"a": 90, "c": 90, "e": 90, "f": 90, "g": 20}), "g", ""},
		}},
		"quiet microphones free their places": {1, []step{
			{0, levels("abcdefgh", 60, nil), "", ""},
			{300 * ms, levels("abc", 30, map[string]uint8{"d": 60, "e": 60, "f": 60, "g": 60}), "a", ""},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := Speakers{Places: tc.places}
			now := time.Unix(1000, 0)
			shown := map[mesh.ParticipantID]bool{}
			for i, st := range tc.steps {
				now = now.Add(st.after)
				var heard []MicrophoneLevel
				for n, l := range st.levels {
					heard = append(heard, MicrophoneLevel{mesh.SourceID("TR_" + n), mesh.ParticipantID(n), 127 - l})
				}
				for _, c := range s.Rank(now, heard) {
					shown[c.Participant] = c.Active
					require.Equal(t, c.Active, c.Level > 0)
				}
				var active, outranked []string
				for p, on := range shown {
					if on {
						active = append(active, string(p))
					}
				}
				for _, n := range "abcdefgh" {
					if s.Outranked(mesh.SourceID(fmt.Sprintf("TR_%c", n))) {
						outranked = append(outranked, string(n))
					}
				}
				slices.Sort(active)
				require.Equal(t, st.active, strings.Join(active, ""), "step %d", i)
				require.Equal(t, st.outranked, strings.Join(outranked, ""), "step %d", i)
				require.Len(t, s.Active(), len(active))
			}
		})
	}
}

// A participant with several microphones speaks while one of them is heard, with the level of the loudest.
func TestSpeakerWithTwoMicrophones(t *testing.T) {
	s := Speakers{Places: 3}
	now := time.Unix(1, 0)
	hear := func(levels ...uint8) []Speaker {
		now = now.Add(speakerHold)
		var heard []MicrophoneLevel
		for i, l := range levels {
			heard = append(heard, MicrophoneLevel{mesh.SourceID(fmt.Sprint(i)), "PA_a", 127 - l})
		}
		return s.Rank(now, heard)
	}
	require.Equal(t, []Speaker{{"PA_a", 1, true}}, hear(15, 42))
	require.Equal(t, []Speaker{{"PA_a", 0.5, true}}, hear(90, 42))
	require.Len(t, s.Active(), 1)
	require.Empty(t, hear(90, 42))
	require.Equal(t, []Speaker{{Participant: "PA_a"}}, hear())
	require.Empty(t, s.Active())

	require.Len(t, hear(15), 1)
	left := []mesh.Participant{{ID: "PA_a"}, {ID: "PA_b", State: mesh.StateDisconnected}}
	require.Empty(t, s.Leave(left))
	left[0].State = mesh.StateDisconnected
	require.Equal(t, []Speaker{{Participant: "PA_a"}}, s.Leave(left))
	require.Empty(t, hear(), "the change was reported already")
}

func TestSpeakerLevelsChangeInSteps(t *testing.T) {
	s := Speakers{Places: 3}
	now := time.Unix(1, 0)
	hear := func(level uint8) []Speaker {
		now = now.Add(300 * time.Millisecond)
		return s.Rank(now, []MicrophoneLevel{{"TR_a", "PA_a", 127 - level}})
	}
	require.Equal(t, []Speaker{{"PA_a", 1, true}}, hear(15))
	require.Empty(t, hear(20), "the same step")
	require.Equal(t, []Speaker{{"PA_a", 0.5, true}}, hear(42))
	require.Equal(t, []Speaker{{"PA_a", 0.125, true}}, hear(52))
}

// A dominant speaker keeps that role through a cough, a short remark and an equally loud voice, and loses it to a participant who keeps speaking louder or
// alone.
func TestDominantSpeaker(t *testing.T) {
	type part struct {
		length time.Duration
		levels map[string]uint8
		first  string // at the end of it
		turns  int    // number of changes meanwhile
	}
	const ms = time.Millisecond
	for name, parts := range map[string][]part{
		"a cough":         {{2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 1}, {400 * ms, map[string]uint8{"a": 38, "b": 10}, "a", 0}, {2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 0}},
		"a cough at once": {{200 * ms, map[string]uint8{"b": 10}, "b", 1}, {2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 1}},
		"as loud":         {{2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 1}, {9000 * ms, map[string]uint8{"a": 38, "b": 36}, "a", 0}},
		"louder for long": {{2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 1}, {2000 * ms, map[string]uint8{"a": 38, "b": 28}, "b", 1}},
		"an answer":       {{2000 * ms, map[string]uint8{"a": 38, "b": 90}, "a", 1}, {1000 * ms, map[string]uint8{"a": 90, "b": 40}, "b", 1}},
		"a quiet speaker": {{2000 * ms, map[string]uint8{"a": 45, "b": 90}, "a", 1}, {300 * ms, map[string]uint8{"a": 51, "b": 20}, "a", 0}},
	} {
		t.Run(name, func(t *testing.T) {
			s := Speakers{Places: 5}
			now, first := time.Unix(1000, 0), ""
			shown := map[mesh.ParticipantID]float32{}
			for i, p := range parts {
				turns := 0
				for range p.length / (100 * ms) {
					now = now.Add(100 * ms)
					var heard []MicrophoneLevel
					for n, l := range p.levels {
						heard = append(heard, MicrophoneLevel{mesh.SourceID("TR_" + n), mesh.ParticipantID(n), 127 - l})
					}
					for _, c := range s.Rank(now, heard) {
						shown[c.Participant] = c.Level
					}
					highest, count := "", 0
					for n, l := range shown {
						if l > 0 && (highest == "" || l > shown[mesh.ParticipantID(highest)]) {
							highest = string(n)
						}
					}
					for _, l := range shown {
						if l > 0 && l == shown[mesh.ParticipantID(highest)] {
							count++
						}
					}
					require.LessOrEqual(t, count, 1, "one speaker has the highest level")
					if highest != "" && highest != first {
						first = highest
						turns++
					}
				}
				require.Equal(t, p.first, first, "part %d", i)
				require.Equal(t, p.turns, turns, "part %d", i)
			}
		})
	}
}
