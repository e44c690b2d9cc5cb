package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

const sample = "../../../deploy/meridian.yaml"

// The sample contains every key, and no unknown ones.
func TestSampleConfigNamesEveryKey(t *testing.T) {
	text, err := os.ReadFile(sample)
	require.NoError(t, err)
	_, err = Parse(text)
	require.NoError(t, err)

	var tree map[string]any
	require.NoError(t, yaml.Unmarshal(text, &tree))
	for _, path := range configKeys() {
		at := any(tree)
		for part := range strings.SplitSeq(path, ".") {
			m, ok := at.(map[string]any)
			require.Truef(t, ok, "%s does not name key %s", sample, path)
			at, ok = m[part]
			require.Truef(t, ok, "%s does not name key %s", sample, path)
		}
	}
}

func TestConfigErrors(t *testing.T) {
	for name, tc := range map[string]struct{ text, want string }{
		"unknown key":     {"mesh:\n  sedes: [a:1]\n", `line 2: unknown key "sedes": did you mean "mesh.seeds"?`},
		"unknown far key": {"mesh:\n  frobnicate_everything: 1\n", "deploy/meridian.yaml lists all keys"},
		"empty":           {"", "the file is empty"},
		"bad duration":    {"mesh:\n  linger: soon\n", `"soon" is not a duration`},
		"bad address":     {"mesh:\n  listen: here\n", `mesh.listen: "here" is not an address and port`},
		"usual port":      {"ingress:\n  rtmp: here\n", "write it as 0.0.0.0:1935 or [::]:1935"},
		"no yaml":         {"mesh: [", "did not find"},
		"missing things":  {"log:\n  level: info\n", "node.id"},
		"unknown region":  {"node:\n  id: a\n  region: atlantis\n", "say where region \"atlantis\" is"},
		"no seeds":        {"node:\n  id: a\n  region: us-east\n", "mesh.bootstrap: true"},
		"short secret":    {"keys:\n  app: short\n", "at least 32"},
		"unspecified adv": {"mesh:\n  listen: 0.0.0.0:7946\n", "mesh.advertise"},
		"keys twice":      {"keys:\n  a: b\nkeys_file: /nonexistent\n", "keys_file"},
		"http url":        {"http:\n  url: https://x.example\n", "must begin with wss://"},
		"emulated delays": {"mesh:\n  emulated_delays: {nowhere: 10ms}\n", "mesh.emulated_delays"},
		"proxies":         {"http:\n  trusted_proxies: [everyone]\n", `"everyone" is not an address or network`},
		"database ends":   {"node: {id: edge, ephemeral: true}\ncalls: {database_node: edge}\n", "name a node that keeps its disk"},
		"latitude off":    {"node:\n  latitude: 123\n", "is not a place on Earth"},
		"collector":       {"trace:\n  otlp: collector:4318\n  sample: 2\n", "http://collector.example:4318"},
		"no retention":    {"sessions:\n  keep: 0\n", "to keep no timelines, set sessions.store: false"},
		"SQLite's region": {"sessions:\n  database_region: eu-west\n", "sessions.database_region: is for PostgreSQL"},
		"webhook":         {"webhooks:\n  - url: app.example.org\n    key: gone\n", "webhooks[0].url: \"app.example.org\" is not the URL"},
		"webhook's key":   {"webhooks:\n  - url: https://app.example.org\n    key: gone\n", "webhooks[0].key: there is no API key \"gone\""},
		"webhook's typo":  {"webhooks:\n  - uri: https://app.example.org\n", "\"uri\""},
		"network":         {"geo:\n  networks:\n    - {addresses: [office], region: eu-west}\n", `geo.networks: entry 1: "office" is not an address or network`},
		"network's place": {"geo:\n  networks:\n    - {addresses: [10.0.0.0/8], latitude: 0}\n", "geo.networks: entry 1: give both a latitude and a longitude"},
		"network nowhere": {"geo:\n  networks:\n    - addresses: [10.0.0.0/8]\n", "geo.networks: entry 1: give either a region"},
		"one lane":        {"mesh:\n  lanes: 1\n", "mesh.lanes"},
		"one door twice":  {"media:\n  tcp_port: 7880\n", "http.listen and media.tcp_port"},
		"port off":        {"media:\n  udp_port: 70000\n", "media.udp_port: 70000 is no port"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "meridian.yaml")
			require.NoError(t, os.WriteFile(file, []byte(tc.text), 0o600))
			_, err := Load(file)
			require.ErrorContains(t, err, tc.want)
			require.ErrorContains(t, err, file)
			require.Less(t, strings.Count(err.Error(), "\n"), 24, "more than a screen")
			var exit *cli.ExitError
			require.ErrorAs(t, err, &exit)
			require.Equal(t, cli.ExitUsage, exit.Code)
		})
	}
	_, err := Load("/nonexistent/meridian.yaml")
	require.ErrorContains(t, err, "meridian dev")
}

// All problems of a file are reported at once.
func TestConfigErrorsComeTogether(t *testing.T) {
	file := filepath.Join(t.TempDir(), "meridian.yaml")
	require.NoError(t, os.WriteFile(file, []byte("node:\n  idd: a\nmesh:\n  listen: here\n  lanes: 1\nmedia:\n  tcp_port: 7880\n"), 0o600))
	t.Setenv("MERIDIAN_MESH_LINGER", "soon")
	_, err := Load(file)
	for _, want := range []string{`"idd"`, "mesh.listen", "mesh.lanes", "http.listen and media.tcp_port", "MERIDIAN_MESH_LINGER", "data_dir"} {
		require.ErrorContains(t, err, want)
	}
}

func TestKeysFileErrorsDoNotShowSecrets(t *testing.T) {
	name := filepath.Join(t.TempDir(), "keys.yaml")
	require.NoError(t, os.WriteFile(name, []byte("very-secret-thing"), 0o600))
	_, err := readKeys(name)
	require.Error(t, err)
	require.NotContains(t, err.Error(), "very-secret")
}

func TestTraceURL(t *testing.T) {
	for _, tc := range []struct{ otlp, env, want string }{
		{"", "", ""},
		{"http://c:4318", "", "http://c:4318/v1/traces"},
		{"http://c:4318/v1/traces", "OTEL_EXPORTER_OTLP_ENDPOINT=http://other", "http://c:4318/v1/traces"},
		{"", "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318/", "http://c:4318/v1/traces"},
		{"", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c/in", "http://c/in"},
		{"http://c:4318", "OTEL_SDK_DISABLED=true", ""},
	} {
		got := traceURL(tc.otlp, func(name string) string {
			value, _ := strings.CutPrefix(tc.env, name+"=")
			if value == tc.env {
				return ""
			}
			return value
		})
		require.Equal(t, tc.want, got, "%+v", tc)
	}
}

func TestTimelinesGoToNoCollectorUnasked(t *testing.T) {
	t.Setenv("OTEL_SDK_DISABLED", "")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://platform:4318")
	t.Setenv("OTEL_EXPORTER_OTLP_LOGS_ENDPOINT", "http://platform:4318/v1/logs")
	require.Empty(t, logsURL("", os.Getenv))
	require.Equal(t, "http://c:4318/v1/logs", logsURL("http://c:4318/", os.Getenv))
	require.Equal(t, "http://c/in/v1/logs", logsURL("http://c/in/v1/logs", os.Getenv))
	t.Setenv("OTEL_SDK_DISABLED", "true")
	require.Empty(t, logsURL("http://c:4318", os.Getenv))
}

func TestAddressDefaults(t *testing.T) {
	for text, want := range map[string]string{
		"mesh: {listen: ':8946', advertise: 192.0.2.1}":                       "0.0.0.0:8946 192.0.2.1:8946 0.0.0.0:7880",
		"mesh: {listen: 192.0.2.1}":                                           "192.0.2.1:7946 192.0.2.1:7946 0.0.0.0:7880",
		"mesh: {listen: [::1]:7946}\nhttp: {listen: 8080}":                    "[::1]:7946 [::1]:7946 0.0.0.0:8080",
		"mesh: {listen: 192.0.2.1}\nhttp: {listen: localhost:1}":              "192.0.2.1:7946 192.0.2.1:7946 127.0.0.1:1",
		"mesh: {listen: 192.0.2.1}\nhttp: {listen: '::', tls: {mode: FILES}}": "192.0.2.1:7946 192.0.2.1:7946 [::]:443",
	} {
		f, err := Parse([]byte(text))
		require.NoError(t, err, text)
		cfg, err := f.NodeConfig()
		require.NoError(t, err, text)
		advertise := cfg.Mesh.Advertise
		if !advertise.IsValid() {
			advertise = cfg.Mesh.Listen
		}
		require.Equal(t, want, strings.Join([]string{cfg.Mesh.Listen.String(), advertise.String(), cfg.HTTP.Listen.String()}, " "), text)
	}
	f, err := Parse([]byte("mesh: {seeds: [eu-west-1.example.org, 'a:1', 2001:db8::1, '[2001:db8::1]:7']}"))
	require.NoError(t, err)
	cfg, err := f.NodeConfig()
	require.NoError(t, err)
	require.Equal(t, []string{"eu-west-1.example.org:7946", "a:1", "[2001:db8::1]:7946", "[2001:db8::1]:7"}, cfg.Mesh.Seeds)
}

func TestMistypedRegionAndMissingKeysFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "meridian.yaml")
	require.NoError(t, os.WriteFile(file, []byte("node: {region: eu-wset}\nkeys_file: /nonexistent\n"), 0o600))
	_, err := Load(file)
	require.ErrorContains(t, err, `did you mean "eu-west"?`)
	require.ErrorContains(t, err, "keys_file: ")
	require.NotContains(t, err.Error(), "no API key")
}
