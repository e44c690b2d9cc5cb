package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSeedsCoverTheFaultModelAndStayInIt(t *testing.T) {
	sizes, faults := map[int]bool{}, map[Fault]bool{}
	for seed := range uint64(1000) {
		s := Generate(seed)
		parsed, err := Parse(s.String())
		require.NoError(t, err)
		require.Equal(t, Generate(seed), parsed)
		sizes[s.Nodes()] = true
		for _, episode := range s.Episodes {
			lost := 0
			for _, step := range episode {
				faults[step.Fault] = true
				if step.Fault == EmptyDisk || step.Fault == StaleDisk || step.Fault == ScaleIn && len(episode) > 1 {
					lost += len(step.Nodes)
				}
			}
			require.Less(t, 2*lost, min(s.Nodes(), 3), s)
		}
	}
	require.Len(t, sizes, MaxNodes)
	require.Len(t, faults, len(allFaults))
}

func TestParseNamesTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     "begins like",
		"seed 1, 3+0 nodes 0s crash n1 1s":     "begins like",
		"seed 1, 0+3 nodes":                    "at least one fixed",
		"seed 1, 5+5 nodes":                    "at most 9",
		"seed 1, 3+0 nodes |":                  "write the start",
		"seed 1, 3+0 nodes | 0s crash 1s":      "write the start",
		"seed 1, 3+0 nodes | 0s crash n1 -1s":  "write the start",
		"seed 1, 3+0 nodes | 0s explode n1 1s": "the faults are [crash",
		"seed 1, 3+0 nodes | 0s crash n4 1s":   "n1 to n3",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	s, err := Parse("seed 1, 3+0 nodes | 0s drain n1 1s | 0s crash n1 1s; 1s one-way n2 1s; 2s pause n3 1s; 3s drain n2 1s | 0s drain n3 1s")
	require.NoError(t, err)
	short := Shrink(s, func(s Schedule) bool { return s.Has(Crash) && s.Has(Pause) })
	require.Equal(t, "seed 1, 3+0 nodes | 0s crash n1 1s; 2s pause n3 1s", short.String())
	require.Len(t, slices.Concat(s.Episodes...), 6)
}
