package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const installation = `port: 7880
rtc: {tcp_port: 7881, port_range_start: 50000, port_range_end: 50100, use_external_ip: false}
redis: {address: "127.0.0.1:6379"}
keys: {app: a-secret-of-some-length}
room: {auto_create: false, enabled_codecs: [{mime: audio/opus}, {mime: video/vp8}], max_participants: 4, empty_timeout: 60}
webhook: {api_key: app, urls: ["http://127.0.0.1:3000/hooks"]}
`

// saved writes a file, and keeps the data of a translated configuration in the test's own folder.
func saved(t *testing.T, name, text string) string {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("MERIDIAN_DATA_DIR", filepath.Join(dir, "data"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return filepath.Join(dir, name)
}

func TestMigrateWritesWhatServeRuns(t *testing.T) {
	file := saved(t, "livekit.yaml", installation)
	secret := strings.Repeat("s", token.MinSecretLength)
	t.Setenv("LIVEKIT_KEYS", "app: "+secret)
	c, err := config.Source{File: file, Flags: map[string]string{"node-ip": "10.0.0.7"}}.Read()
	require.NoError(t, err)
	served := c.Node
	require.Equal(t, []any{uint16(7880), 50000, 7881, true, uint32(4), token.Keys{"app": secret}, "http://127.0.0.1:3000/hooks"}, []any{
		served.HTTP.Listen.Port(), served.Media.UDPPort, served.Media.TCPPort, served.Rooms.NoAutoCreate, served.Rooms.MaxParticipants, served.Keys, served.Webhooks[0].URL,
	})

	out := filepath.Join(t.TempDir(), "node.yaml")
	printed, err := run("migrate", file, "--node-ip", "10.0.0.7", "--out", out)
	require.NoError(t, err)
	require.Contains(t, printed, "not needed: redis")
	require.NotContains(t, printed, secret)
	t.Setenv("LIVEKIT_KEYS", "ignored: by a meridian.yaml")
	t.Setenv("MERIDIAN_DATA_DIR", "")
	migrated, err := config.Load(out)
	require.NoError(t, err)
	served.AllowShortSecrets = false
	require.Equal(t, served, migrated)

	_, err = run("migrate", out)
	require.ErrorContains(t, err, "is a meridian.yaml already")
	_, err = run("serve", out, "--dev")
	require.ErrorContains(t, err, "--dev is for a livekit.yaml")
	_, err = run("migrate", file, "--out", out, "--keys", "app: "+secret)
	require.ErrorContains(t, err, "already exists")
}

func TestShortSecretIsAllowedInLiveKitFileOnly(t *testing.T) {
	file := saved(t, "livekit.yaml", installation)
	out := filepath.Join(t.TempDir(), "meridian.yaml")
	printed, err := run("migrate", file, "--out", out)
	require.NoError(t, err)
	require.Contains(t, printed, `short secret: API key "app" (fewer than 32 bytes`)
	require.Contains(t, printed, "does not start with a short secret")
	_, err = config.Load(out)
	require.ErrorContains(t, err, "at least 32")
	_, err = run("check-config", file, "--keys", "app: ''\nother: secret")
	require.ErrorContains(t, err, "--keys: a key has no secret")
}

func TestRestrictionStopsTheStart(t *testing.T) {
	file := saved(t, "livekit.yaml", installation+"limit: {max_metadata_size: 100}\n")
	for _, args := range [][]string{{"serve", file}, {"--config", file}, {"check-config", file}, {"migrate", file, "--out", "-"}} {
		_, err := run(args...)
		require.ErrorContains(t, err, "limit.max_metadata_size: the node always allows", args)
	}
}

func TestKeysWithoutQuotes(t *testing.T) {
	for _, line := range []string{"--keys app: hunter2", "--dev --keys=app: hunter2", "serve livekit.yaml --keys app: hunter2"} {
		_, err := run(strings.Fields(line)...)
		require.ErrorContains(t, err, "put both in quotes", line)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

// The doctor asks for the public address as the node does.
func TestDoctorOfAnInstallation(t *testing.T) {
	stunServer, err := net.ListenPacket("udp4", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, stunServer.Close())
	file := saved(t, "livekit.yaml", fmt.Sprintf("prometheus_port: 1\nrtc: {use_external_ip: true, tcp_port: 0, stun_servers: ['%s']}", stunServer.LocalAddr()))
	t.Setenv("MERIDIAN_MEDIA_UDP_PORT", "0")
	t.Setenv("MERIDIAN_HTTP_LISTEN", "127.0.0.1:0")
	t.Setenv("MERIDIAN_MESH_LISTEN", "127.0.0.1:0")
	t.Setenv("MERIDIAN_MESH_ADVERTISE", "127.0.0.1:7946")
	out, err := run("doctor", file, "--keys", "app: secret")
	require.Error(t, err)
	for _, want := range []string{"not honoured: prometheus_port", "short secret", "the public address of this machine is not known"} {
		require.Contains(t, out, want)
	}
	require.NotContains(t, out, "taken")
}

func TestFlagsWithoutCommand(t *testing.T) {
	for line, serves := range map[string]bool{
		"--dev --bind 0.0.0.0":          true,
		"--config=/etc/livekit.yaml":    true,
		"-config x --region dev":        true,
		"--rtc.tcp_port=1 --nodeip 1":   true,
		"--config x check-config":       false,
		"--version":                     false,
		"--help":                        false,
		"generate-keys":                 false,
		"":                              false,
		"--disable-strict-config --dev": true,
	} {
		args := strings.Fields(line)
		require.Equal(t, serves, len(arguments(newRootCommand(), args)) > len(args), line)
	}
}

func TestGenerateKeys(t *testing.T) {
	var pairs [2][]string
	for i := range pairs {
		out, err := run("generate-keys")
		require.NoError(t, err)
		pairs[i] = regexp.MustCompile(`\AAPI Key:  (API\w+)\nAPI Secret:  (\w+)\n\z`).FindStringSubmatch(out)
		require.NotNil(t, pairs[i], out)
		require.NoError(t, token.Keys{pairs[i][1]: pairs[i][2]}.Validate())
	}
	require.NotEqual(t, pairs[0][2], pairs[1][2])
}
