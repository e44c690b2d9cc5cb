package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedactWebhook(t *testing.T) {
	erased := func(user string) bool { return user == "ada" }
	for _, fields := range []string{
		`"participant":{"sid":"KEPT","identity":"x","name":"ada","attributes":{"meridian.user":"ada"}}`,
		`"room":{"name":"call-1"},"participant":{"sid":"KEPT","identity":"ada#7f"}`,
		`"ingressInfo":{"ingressId":"KEPT","participantIdentity":"ada","participantName":"ada"}`,
		`"egressInfo":{"egressId":"KEPT","participant":{"identity":"ada"},"fileResults":[{"filename":"ada.mp4"}]}`,
		`"egressInfo":{"egressId":"KEPT","egress":{"media":{"participantVideo":{"identity":"ada"}}}}`,
	} {
		body := string(RedactWebhook([]byte("{"+fields+"}"), erased))
		require.Contains(t, body, "KEPT", fields)
		require.NotContains(t, body, "ada", fields)
		require.Nil(t, RedactWebhook([]byte("{"+strings.ReplaceAll(fields, `"ada`, `"adam`)+"}"), erased), fields)
	}
	require.Nil(t, RedactWebhook([]byte(`{"room":{"name":"ada"},"participant":{"identity":"ada#2"}}`), erased))
}
