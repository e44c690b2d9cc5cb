package token

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// LiveKit's examples sign with devkey/secret, and earlier releases of 'meridian dev' printed the longer secret: both open it, and no other mesh.
func TestDevSecrets(t *testing.T) {
	dev := Keys{DevKey: DevLongSecret}
	require.NoError(t, dev.Validate())
	for _, secret := range []string{DevSecret, DevLongSecret} {
		raw, err := Mint(DevKey, secret, Claims{Identity: "alice"}, time.Hour, now)
		require.NoError(t, err)
		_, err = Verify(dev, raw, now)
		require.NoError(t, err)
		_, err = Verify(Keys{DevKey: keys["key"]}, raw, now)
		require.ErrorIs(t, err, ErrInvalid)
		_, err = Verify(Keys{"other": DevLongSecret}, raw, now)
		require.ErrorIs(t, err, ErrUnknownKey)
	}
	key, secret := dev.SignerFor("", "")
	require.Equal(t, []string{DevKey, DevSecret}, []string{key, secret}, "examples verify webhooks with it")
	require.Error(t, Keys{DevKey: DevSecret}.Validate())
}
