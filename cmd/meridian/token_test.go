package main

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// A backend's token for GET /v1/recordings has roomRecord, and no roomJoin.
func TestTokenForRecordings(t *testing.T) {
	text, err := run("token", "--record")
	require.NoError(t, err)
	claims, err := base64.RawURLEncoding.DecodeString(strings.Split(text, ".")[1])
	require.NoError(t, err)
	require.Contains(t, string(claims), `"video":{"roomRecord":true}`)

	_, err = run("token", "--record", "--user", "ada")
	require.ErrorContains(t, err, "--record")
}

func TestTokenPinsItsRoom(t *testing.T) {
	text, err := run("token", "--room", "board", "--identity", "ada", "--regions", "eu-west,eu-central")
	require.NoError(t, err)
	claims, err := base64.RawURLEncoding.DecodeString(strings.Split(text, ".")[1])
	require.NoError(t, err)
	require.Contains(t, string(claims), `"roomConfig":{"tags":{"meridian.regions":"eu-central,eu-west"}}`)

	_, err = run("token", "--room", "board", "--identity", "ada", "--regions", "")
	require.ErrorContains(t, err, "--regions")
	_, err = run("token", "--admin", "--regions", "eu-west")
	require.ErrorContains(t, err, "--regions needs")
}

func TestTokenTakesItsKeyFromTheEnvironment(t *testing.T) {
	secret := strings.Repeat("s", 32)
	t.Setenv("MERIDIAN_API_KEY", "exported")
	t.Setenv("MERIDIAN_API_SECRET", secret)
	for key, flags := range map[string][]string{"exported": nil, "given": {"--key", "given", "--secret", secret}} {
		text, err := run(append([]string{"token", "--admin"}, flags...)...)
		require.NoError(t, err)
		_, err = token.Verify(token.Keys{key: secret}, strings.TrimSpace(text), time.Now())
		require.NoError(t, err, key)
	}
}
