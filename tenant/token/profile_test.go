package token

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An updated token stays short and keeps the profile of the original one: nginx allows 8 kB for the first line of a request.
func TestWithProfile(t *testing.T) {
	keys := Keys{"k": strings.Repeat("s", MinSecretLength)}
	now := time.Now()
	first := Claims{Identity: "alice", Name: "Alice", Metadata: "first", Grant: Grant{RoomJoin: true, Room: "r"}}
	other := first
	other.Name = "Bob"
	require.NotEqual(t, first.Profile(), other.Profile())

	next := first
	for _, metadata := range []string{strings.Repeat("m", 6000), "short", strings.Repeat("n", 6000)} {
		raw, err := Mint("k", keys["k"], next.WithProfile("Alice II", metadata, map[string]string{"seat": "3"}), time.Hour, now)
		require.NoError(t, err)
		require.Less(t, len(raw), 2500)
		got, err := Verify(keys, raw, now)
		require.NoError(t, err)
		require.Equal(t, first.Profile(), got.Profile())
		require.Equal(t, "Alice II", got.Name)
		require.Equal(t, "3", got.Attributes["seat"])
		require.Equal(t, len(metadata) < maxProfileBytes, got.Metadata == metadata)
		next = *got
	}
}

// A room that is lost with its node remembers no profile, so the token has to keep what it came with.
func TestUnchangedProfileStaysInTheToken(t *testing.T) {
	first := Claims{Name: "Alice", Metadata: strings.Repeat("m", 3000), Attributes: map[string]string{"seat": "3"}}
	next := first.WithProfile(first.Name, first.Metadata, first.Attributes)
	require.Equal(t, first.Metadata, next.Metadata)
	require.Equal(t, first.Attributes, next.Attributes)
}
