package push

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/project"
)

func TestCheckNamesTheKeysButNoSecret(t *testing.T) {
	const account = `{"project_id":"app","client_email":"a@example.org","private_key":"the-secret","token_uri":"https://example.org/token"}`
	require.NoError(t, Check(project.Push{}))
	require.NoError(t, Check(project.Push{FCM: project.FCM{Credentials: account}}))
	for key, settings := range map[string]project.Push{
		"apns: needs":     {APNs: project.APNs{Key: "the-secret"}},
		"apns.key":        {APNs: project.APNs{Key: "the-secret", KeyID: "KEY", TeamID: "TEAM", Topic: "app"}},
		"fcm.credentials": {FCM: project.FCM{Credentials: "the-secret"}},
		"fcm.url":         {FCM: project.FCM{Credentials: account, URL: "ftp://example.org"}},
	} {
		err := Check(settings)
		require.ErrorContains(t, err, "settings.push."+key)
		require.NotContains(t, err.Error(), "the-secret")
	}
}
