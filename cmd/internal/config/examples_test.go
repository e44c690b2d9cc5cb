package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node"
)

// loadSample loads a copy of the sample file, with these variables in place of an operator's edits.
func loadSample(t *testing.T, edits map[string]string) (node.Config, error) {
	t.Helper()
	keys := filepath.Join(t.TempDir(), "keys.yaml")
	require.NoError(t, os.WriteFile(keys, []byte("app: "+strings.Repeat("s", 32)+"\n"), 0o600))
	for key, value := range map[string]string{
		"keys_file": keys, "node.id": "eu-west-1", "node.region": "eu-west", "mesh.advertise": "192.0.2.7", "mesh.seeds": "us.mesh.test",
		"http.url": "wss://eu.mesh.test",
	} {
		t.Setenv(EnvName(key), value)
	}
	for key, value := range edits {
		t.Setenv(EnvName(key), value)
	}
	return Load(sample)
}

func TestCopyOfTheSampleHasNoExampleValues(t *testing.T) {
	cfg, err := loadSample(t, nil)
	require.NoError(t, err)
	require.Zero(t, cfg.Latitude)
	require.Empty(t, cfg.Media.Addresses)
	require.Empty(t, cfg.HTTP.TrustedProxies)
	require.Empty(t, cfg.HTTP.TLS.ACME.Domains)
	require.Equal(t, node.DefaultConfig().Limits, cfg.Limits)

	_, err = loadSample(t, map[string]string{"mesh.seeds": "", "mesh.advertise": ""})
	require.ErrorContains(t, err, "mesh.bootstrap: true")
	require.ErrorContains(t, err, "mesh.advertise")
}

func TestValuesFromExamplesAreRefused(t *testing.T) {
	at := func(region, latitude, longitude string) map[string]string {
		return map[string]string{"node.region": region, "node.latitude": latitude, "node.longitude": longitude}
	}
	for name, tc := range map[string]struct {
		edits map[string]string
		want  string
	}{
		"Virginia in Europe": {at("eu-west", "39.04", "-77.49"), "from eu-west, and nearest to us-east"},
		"the other coast":    {at("us-west-2", "39.04", "-77.49"), "nearest to us-east"},
		"no sign":            {at("us-east", "39.04", "77.49"), "nearest to ap-south"},
		"Paris":              {at("eu-west-3", "48.86", "2.35"), ""},
		"Sydney":             {at("ap-southeast-2", "-33.87", "151.21"), ""},
		"Honolulu":           {at("us-west", "21.31", "-157.86"), ""},
		"a name of its own":  {at("office", "39.04", "-77.49"), ""},
		"only seed":          {map[string]string{"mesh.seeds": "eu-west-1.Example.org"}, "mesh.seeds: eu-west-1.Example.org:7946 is a placeholder"},
		"one of two seeds":   {map[string]string{"mesh.seeds": "a.example.org,b.mesh.test"}, ""},
		"similar domain":     {map[string]string{"mesh.seeds": "a.myexample.org"}, ""},
		"certificate":        {map[string]string{"http.url": "wss://call.example.com"}, "call.example.com is a placeholder"},
		"own authority":      {map[string]string{"http.url": "wss://call.example.com", "http.tls.acme.directory": "https://ca.mesh.test/dir"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := loadSample(t, tc.edits)
			if tc.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.want)
			}
		})
	}
}

func TestTildeIsTheHomeFolder(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	cfg, err := loadSample(t, map[string]string{"data_dir": "~/meridian", "recording.storage.folder": "~"})
	require.NoError(t, err)
	require.Equal(t, filepath.Join(home, "meridian"), cfg.DataDir)
	require.Equal(t, filepath.Join(home, "meridian", "node.key"), cfg.Mesh.KeyFile)
	require.Equal(t, home, cfg.Media.Recording.Storage.Folder)
	for key := range new(File).Paths() {
		require.Contains(t, configKeys(), key)
	}

	for _, path := range []string{"~bob/meridian", "$HOME/meridian"} {
		_, err := loadSample(t, map[string]string{"data_dir": path})
		require.ErrorContains(t, err, "only a shell expands")
	}
}

func TestDataUnderAFolderNamedTildeStaysInUse(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("~/meridian", 0o700))
	path, err := cli.ExpandHome("~/meridian")
	require.NoError(t, err)
	require.Equal(t, "~/meridian", path)
}
