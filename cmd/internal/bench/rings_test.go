package bench

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/rings"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func TestRingsSpreadsEachSizeOverTheRegions(t *testing.T) {
	f := ringsFlags{regions: "us-east,eu-west", sizes: []int{2, 5}, baseline: "old", port: devmesh.BasePort}
	meshes, err := f.meshes()
	require.NoError(t, err)
	var got []string
	for _, m := range meshes {
		got = append(got, m.program+" "+m.regions)
	}
	require.Equal(t, []string{"old us-east*1,eu-west*1", "old us-east*3,eu-west*2", " us-east*1,eu-west*1", " us-east*3,eu-west*2"}, got)

	f.sizes = []int{1}
	_, err = f.meshes()
	require.ErrorContains(t, err, "at least one node for each")
}

func TestRingsComparesEachProgramWithItsFirstMesh(t *testing.T) {
	table := rings.Compare([]rings.Result{
		{Program: "old", Nodes: 3, CPUPerRingMs: 4},
		{Program: "old", Nodes: 12, CPUPerRingMs: 10},
		{Nodes: 3, CPUPerRingMs: 5, IdleCPUMs: 20},
		{Nodes: 24, IdleCPUMs: 22},
	})
	require.Regexp(t, `old +12 +10.00 ms \(2.50×\) +-\n`, table)
	require.Regexp(t, `this one +24 +- +22.00 ms \(1.10×\)\n`, table)
	require.Regexp(t, `by the baseline +3 +5.00 ms \(1.25×\) +-\n$`, table)
}
