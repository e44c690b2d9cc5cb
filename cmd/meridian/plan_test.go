package main

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	plancmd "github.com/meridian-sfu/meridian/cmd/internal/plan"
)

// The printed example must be valid, and its defaults correct.
func TestPlanExample(t *testing.T) {
	dir := t.TempDir()
	for flag, name := range map[string]string{"--print-example": "mesh.yaml", "--print-prices": "prices.yaml"} {
		out, err := run("plan", flag)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(out), 0o600))
	}
	out, err := run("plan", "--scenario", filepath.Join(dir, "mesh.yaml"), "--prices", filepath.Join(dir, "prices.yaml"), "--svg", filepath.Join(dir, "mesh.svg"), "--json")
	require.NoError(t, err)
	var p plan.Plan
	require.NoError(t, json.Unmarshal([]byte(out), &p))
	require.Len(t, p.Regions, 3)
	require.Positive(t, p.Total)
	require.FileExists(t, filepath.Join(dir, "mesh.svg"))

	var in plan.Input
	require.NoError(t, plancmd.ReadInput(plan.ExampleFile, &in))
	in.Regions, in.Calls = nil, nil
	require.Equal(t, plan.DefaultInput(), in, "the example names the defaults")
}

func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("../../bench/scenarios/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		out, err := run("plan", "--scenario", file, "--json")
		require.NoError(t, err)
		var keys map[string]json.RawMessage
		require.NoError(t, json.Unmarshal([]byte(out), &keys))
		require.Subset(t, slices.Collect(maps.Keys(keys)), []string{"regions", "links", "cost", "limits", "held_against"}, file)
		out, err = run("plan", "--scenario", file)
		require.NoError(t, err)
		require.Contains(t, out, "not learned from")
	}
}

// The built-in prices are as old as the program, and a plan says so.
func TestPlanWarnsOfOldPrices(t *testing.T) {
	old := filepath.Join(t.TempDir(), "prices.yaml")
	text := regexp.MustCompile(`date: "[0-9-]+"`).ReplaceAll(plan.PricesFile, []byte(`date: "2020-01"`))
	require.NoError(t, os.WriteFile(old, text, 0o600))
	scenario := filepath.Join("..", "..", "bench", "scenarios", "clinic.yaml")
	out, err := run("plan", "--scenario", scenario, "--prices", old)
	require.NoError(t, err)
	require.Contains(t, out, "more than half a year old, compare them: hetzner fsn1 (2020-01, see https://")
	text = bytes.ReplaceAll(text, []byte("2020-01"), []byte(time.Now().Format("2006-01")))
	require.NoError(t, os.WriteFile(old, text, 0o600))
	out, err = run("plan", "--scenario", scenario, "--prices", old)
	require.NoError(t, err)
	require.NotContains(t, out, "half a year old")
}

func TestPlanErrors(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "--print-example"},
		{[]string{"--scenario", filepath.Join(dir, "none")}, "--scenario"},
		{[]string{"--scenario", write("empty", "")}, "empty"},
		{[]string{"--scenario", write("typo", "region: {}")}, "region"},
		{[]string{"--scenario", write("no", "minutes: 3")}, "regions"},
		{[]string{"--scenario", write("ok", "minutes: 3"), "--prices", write("p", "currency: [")}, "p:"},
		{[]string{"--scenario", write("ok", "minutes: 3"), "--calibration", write("c", "{}")}, "bench calibrate"},
	} {
		_, err := run(append([]string{"plan"}, c.args...)...)
		require.ErrorContains(t, err, c.want)
	}
}
