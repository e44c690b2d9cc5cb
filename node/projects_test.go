package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/project"
)

func TestSealKeysAreChecked(t *testing.T) {
	long := strings.Repeat("k", minSealKey)
	require.NoError(t, new(ProjectsConfig).validate())
	require.NoError(t, (&ProjectsConfig{SealKey: long, OldSealKey: long + "2"}).validate())
	require.ErrorContains(t, (&ProjectsConfig{OldSealKey: long}).validate(), "set projects.seal_key too")
	err := (&ProjectsConfig{SealKey: "hunter2"}).validate()
	require.ErrorContains(t, err, "projects.seal_key: has 7 characters")
	require.NotContains(t, err.Error(), "hunter2")
}

func TestSettingsOfProjectsAreChecked(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Media.Codecs = []string{"audio/opus", "video/VP8"}
	cfg.Auth.OIDC.Issuer, cfg.Auth.OIDC.ClientID = "https://id.example.org", "page"
	require.NoError(t, cfg.checkSettings(new(project.Settings)))
	require.NoError(t, cfg.checkSettings(&project.Settings{
		Codecs: []string{"video/vp8"}, Webhooks: []project.Webhook{{URL: "https://app.example.org"}},
		OIDC: project.OIDC{Issuer: "https://id.example.org", ClientID: "shop"},
	}))
	for want, s := range map[string]project.Settings{
		"settings.webhooks[0].url: ":         {Webhooks: []project.Webhook{{URL: "app.example.org"}}},
		`settings.codecs: "video/none" is`:   {Codecs: []string{"video/none"}},
		"settings.codecs: video/H264 is not": {Codecs: []string{"video/H264"}},
		"settings.push.apns: ":               {Push: project.Push{APNs: project.APNs{KeyID: "K"}}},
		"settings.oidc":                      {OIDC: project.OIDC{Issuer: "id.example.org"}},
		"settings.oidc: the default project": {OIDC: project.OIDC{Issuer: "https://id.example.org", ClientID: "page"}},
	} {
		require.ErrorContains(t, cfg.checkSettings(&s), want)
	}
}
