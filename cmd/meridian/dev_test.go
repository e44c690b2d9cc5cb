package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestDevMakesUpPlacesForUnknownRegions(t *testing.T) {
	dir := t.TempDir()
	ca, err := devmesh.LoadCA(dir)
	require.NoError(t, err)
	nodes, err := devmesh.ParseRegions("a*2,b,eu-west", devmesh.BasePort)
	require.NoError(t, err)
	var longitudes []float64
	for _, n := range nodes {
		file, err := devmesh.WriteNode(dir, ca, n, nodes, nil, "info")
		require.NoError(t, err)
		cfg, err := config.Load(file)
		require.NoError(t, err)
		longitudes = append(longitudes, cfg.Longitude)
	}
	require.Equal(t, []float64{-120, -120, 0, 0}, longitudes)
}

func TestParseRegions(t *testing.T) {
	nodes, err := devmesh.ParseRegions("us-east*2, eu-west", 7880)
	require.NoError(t, err)
	require.Len(t, nodes, 3)
	require.Equal(t, mesh.NodeID("us-east-2"), nodes[1].ID)
	require.Equal(t, 7900, nodes[2].Port)
	for _, bad := range []string{"", "U S", "us-east*0", "us-east*x", "us-east*51"} {
		_, err := devmesh.ParseRegions(bad, 7880)
		require.Errorf(t, err, "%q", bad)
	}
	_, err = devmesh.ParseRegions("us-east*40", 65400)
	require.ErrorContains(t, err, "ports")
}

func TestParseDelays(t *testing.T) {
	nodes, err := devmesh.ParseRegions("us-east,eu-west", 7880)
	require.NoError(t, err)
	delays, err := devmesh.ParseDelays("us-east:eu-west=40ms", nodes)
	require.NoError(t, err)
	require.Equal(t, 40*time.Millisecond, delays[[2]mesh.Region{"eu-west", "us-east"}])
	for _, bad := range []string{"us-east=40ms", "us-east:mars=1ms", "us-east:eu-west=-1ms", "us-east:eu-west"} {
		_, err := devmesh.ParseDelays(bad, nodes)
		require.Errorf(t, err, "%q", bad)
	}
}
