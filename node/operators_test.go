package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/auth"
)

func TestTheConsoleHasAPageAndAClientOfItsOwn(t *testing.T) {
	var c Config
	c.Console.OIDC = auth.OIDCConfig{Issuer: "https://id.example.org"}
	require.ErrorContains(t, c.validateConsole(), "console.oidc.client_id")
	require.ErrorContains(t, c.validateConsole(), "console.url")

	c.Console.OIDC.ClientID, c.Auth.Passkeys.URL = "console", "https://call.example.org/base/?app"
	require.NoError(t, c.validateConsole())
	require.Equal(t, "https://call.example.org/base/console", c.consoleURL())
	c.Auth.OIDC = c.Console.OIDC
	require.ErrorContains(t, c.validateConsole(), "is that of auth.oidc")
}
