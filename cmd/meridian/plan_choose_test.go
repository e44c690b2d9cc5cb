package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	plancmd "github.com/meridian-sfu/meridian/cmd/internal/plan"
)

func TestPlanChoosesRegionsForTerraform(t *testing.T) {
	dir := t.TempDir()
	out, err := run("plan", "../../bench/scenarios/town-halls.yaml", "--choose-regions", "3", "--clouds", "aws", "--keep", "eu-west", "--json",
		"--svg", filepath.Join(dir, "where.svg"), "--terraform", filepath.Join(dir, "mesh"), "--modules", "../..", "--quota", "aws.addresses=99")
	require.NoError(t, err)
	var p plan.Plan
	var r plancmd.Result
	require.NoError(t, json.Unmarshal([]byte(out), &p))
	require.NoError(t, json.Unmarshal([]byte(out), &r))
	require.Len(t, r.Choice.Options, 3)
	require.Equal(t, "eu-west-1", r.Choice.Options[0].Regions[0].Place)
	require.Less(t, r.Choice.Options[2].Mean, r.Choice.Options[0].Mean/3)
	require.Equal(t, p.Total, r.Choice.Options[2].Cost)
	planned, written := map[string]int{}, map[string]int{}
	for _, region := range p.Regions {
		planned[region.Name] = region.Peak
	}
	for _, region := range r.Terraform.Regions {
		written[region.Name] = region.Nodes + region.Edges
	}
	require.Len(t, planned, 3)
	require.Equal(t, planned, written)
	require.FileExists(t, filepath.Join(dir, "where.svg"))
	require.FileExists(t, filepath.Join(dir, "mesh", "main.tf"))
}

// A contract names prices, but not where the cloud's regions are.
func TestPlanKnowsTheSitesOfOwnPrices(t *testing.T) {
	prices := filepath.Join(t.TempDir(), "prices.yaml")
	require.NoError(t, os.WriteFile(prices, []byte(`
currency: EUR
clouds:
  aws:
    source: a contract
    date: today
    places:
      eu-west-3: &p {machines: {m: {cores: 4, gib: 8, gbit_per_second: 1, per_hour: 1}}, egress: [{per_gb: 1}]}
      us-east-1: *p
      unknown: *p
`), 0o600))
	out, err := run("plan", "testdata/worldwide.yaml", "--prices", prices, "--choose-regions", "1")
	require.NoError(t, err)
	require.Contains(t, out, "among 2 regions")
	require.Contains(t, out, "| paris | aws | eu-west-3 | 100 % |")
}

func TestPlanRefusesBeforeItWrites(t *testing.T) {
	dir := t.TempDir()
	clinic := filepath.Join(t.TempDir(), "clinic.yaml")
	require.NoError(t, os.WriteFile(clinic, []byte("regions: {home: {cloud: hetzner, place: fsn1, machine: ccx23}}\ncalls_per_hour: {home: 20}\nredundancy: node"), 0o600))
	out, err := run("plan", clinic)
	require.NoError(t, err)
	require.Contains(t, out, "fewer than three nodes")
	mesh := filepath.Join(dir, "mesh")
	for want, args := range map[string][]string{
		"too few voters":           {"--terraform", mesh},
		"quota hetzner.servers":    {"--terraform", mesh, "--voters", "3", "--quota", "hetzner.servers=2"},
		"is 0, must be 1 to":       {"--terraform", mesh, "--choose-regions", "0"},
		"without --choose-regions": {"--clouds", "aws"},
		"without --terraform":      {"--force"},
		"needs a directory":        {"--terraform", ""},
	} {
		_, err := run(append([]string{"plan", clinic, "--svg", filepath.Join(dir, "mesh.svg")}, args...)...)
		require.ErrorContains(t, err, want)
		var exit *cli.ExitError
		require.ErrorAs(t, err, &exit)
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

// BenchmarkChooseRegions is the whole command for 12 of all regions, with people in all cities.
func BenchmarkChooseRegions(b *testing.B) {
	for b.Loop() {
		_, err := run("plan", "testdata/worldwide.yaml", "--choose-regions", "12", "--svg", filepath.Join(b.TempDir(), "where.svg"))
		require.NoError(b, err)
	}
}
