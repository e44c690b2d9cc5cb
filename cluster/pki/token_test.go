package pki

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
)

func TestDailyTokenCountsEachDayApart(t *testing.T) {
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	text, err := MintDailyToken(ca, "eu-west", 24, 365*24*time.Hour)
	require.NoError(t, err)
	token, err := ParseToken(text)
	require.NoError(t, err)
	uses := map[Token]int{}
	for now := time.Now(); now.Before(token.Expiry()); now = now.Add(time.Hour) {
		day := token.counted(now)
		uses[day]++
		require.NoError(t, day.validate())
		require.LessOrEqual(t, uses[day], day.Uses)
		require.WithinRange(t, day.Expiry(), now, now.Add(24*time.Hour))
	}
	require.LessOrEqual(t, len(uses), 366)
}

func TestInvitationIsFoundWholeOrRefused(t *testing.T) {
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	text, err := (&Invitation{Domain: "call.example.org", Seeds: []string{"a:1"}}).Mint(ca, 1, time.Hour)
	require.NoError(t, err)
	for i := range text {
		_, err := ParseInvitation(text[:i] + " | sudo meridian join")
		require.ErrorContains(t, err, "cut short")
		invited, err := ParseInvitation("echo '" + text[:i] + "\r\n " + text[i:] + "' | sudo meridian join")
		require.NoError(t, err)
		require.Equal(t, text, invited.text)
		require.True(t, invited.Admits("eu-west") && !invited.Admits(""))
	}
}
