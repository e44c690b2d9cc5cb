package token

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestTokenStaysInTheProjectOfItsKey(t *testing.T) {
	first, firstSecret := NewKey("shop")
	second, secondSecret := NewKey("shop")
	added, addedSecret := NewKey(mesh.DefaultProject)
	all := Keys{"zebra": secret, first: firstSecret, second: secondSecret, added: addedSecret}

	raw, err := Mint(first, firstSecret, Claims{Grant: Grant{Room: "standup"}}, time.Hour, now)
	require.NoError(t, err)
	c, err := Verify(all, raw, now)
	require.NoError(t, err)
	require.Equal(t, mesh.Project("shop").Room("standup"), c.Room())
	_, err = Mint("zebra", secret, *c, time.Hour, now)
	require.ErrorContains(t, err, "another project")

	key, _ := all.SignerFor(mesh.DefaultProject, first)
	require.Equal(t, "zebra", key, "a key that is added while the mesh runs does not take over the signing of webhooks")
	delete(all, first)
	key, _ = all.SignerFor("shop", first)
	require.Equal(t, second, key)
	delete(all, second)
	key, none := all.SignerFor("shop", "zebra")
	require.Empty(t, key+none)
}
