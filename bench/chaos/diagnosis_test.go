package chaos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

func TestScoreOfADiagnosis(t *testing.T) {
	says := func(from, to int64, cause verdict.Cause, node mesh.NodeID, affected mesh.ParticipantID) verdict.Verdict {
		return verdict.Verdict{From: time.Unix(from, 0), To: time.Unix(to, 0), Cause: cause, Node: node, Affected: []mesh.ParticipantID{affected}}
	}
	failed := func(from, to int64) verdict.Verdict { return says(from, to, verdict.FailedNode, "n1", "PA_a") }
	for name, c := range map[string]struct {
		verdicts       []verdict.Verdict
		covered, named int
	}{
		"none":           {nil, 0, 0},
		"nearly all":     {[]verdict.Verdict{failed(11, 19)}, 1, 1},
		"too short":      {[]verdict.Verdict{failed(0, 17)}, 0, 0},
		"two halves":     {[]verdict.Verdict{failed(10, 15), failed(15, 30)}, 1, 1},
		"one half twice": {[]verdict.Verdict{failed(10, 15), failed(10, 15)}, 0, 0},
		"somebody else":  {[]verdict.Verdict{says(10, 20, verdict.FailedNode, "n1", "PA_c")}, 0, 0},
		"another node":   {[]verdict.Verdict{says(10, 20, verdict.FailedNode, "n2", "PA_a")}, 1, 0},
		"mostly wrong":   {[]verdict.Verdict{says(10, 20, verdict.Link, "", "PA_a"), failed(12, 14)}, 1, 0},
	} {
		s := scoreOf([]Trial{{Fault: "kill", Victim: "n1", Diagnosis: &Diagnosis{
			Outages:   []Outage{{From: time.Unix(10, 0), To: time.Unix(20, 0), Sender: "a", Receiver: "b"}},
			Timelines: []session.Timeline{{Who: session.Who{Session: "PA_a", Identity: "a"}}, {Who: session.Who{Session: "PA_c", Identity: "c"}}},
			Verdicts:  c.verdicts,
		}}})
		require.Equal(t, [2]int{c.covered, c.named}, [2]int{s.covered, s.named}, name)
		require.Equal(t, c.named == 1, len(s.violations()) == 0, name)
	}
	require.NotEmpty(t, scoreOf([]Trial{{Fault: noFault, Diagnosis: &Diagnosis{Verdicts: []verdict.Verdict{failed(1, 2)}}}}).violations())
}
