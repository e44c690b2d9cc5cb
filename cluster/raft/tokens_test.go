package raft

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func spend(token, spender string, uses int, now int64) command {
	return command{kind: opSpend, use: TokenUse{Token: token, Uses: uses, Expires: 1000, Spender: spender, Now: now}}
}

func TestSpend(t *testing.T) {
	table := newTable()
	index := uint64(0)
	apply := func(c command) outcome { index++; return table.apply(index, c).outcome }
	require.Equal(t, outcomeOK, apply(spend("one", "a", 1, 10)))
	require.Equal(t, outcomeOK, apply(spend("one", "a", 1, 11)), "repeated because the answer was lost")
	require.Equal(t, outcomeSpent, apply(spend("one", "b", 1, 12)))
	require.Equal(t, outcomeOK, apply(spend("two", "b", 2, 12)))
	require.Equal(t, outcomeOK, apply(spend("two", "c", 2, 12)))
	require.Equal(t, outcomeSpent, apply(spend("two", "d", 2, 12)))
	for _, bad := range []command{spend("", "a", 1, 1), spend("x", "", 1, 1), spend("x", "a", 0, 1), spend("x", "a", MaxTokenUses+1, 1), spend("x", "a", 1, 0)} {
		require.Equal(t, outcomeInvalid, apply(bad))
	}
	require.False(t, table.apply(99, spend("three", "a", 1, 13)).changed, "rooms are not affected")

	// A snapshot restores all uses and does not contain later ones.
	var b bytes.Buffer
	snapshot := table.clone()
	require.Equal(t, outcomeOK, apply(spend("three", "b", 2, 13)))
	require.NoError(t, writeSnapshot(&b, snapshot))
	restored, err := readSnapshot(&b)
	require.NoError(t, err)
	require.Equal(t, snapshot, restored)
	require.Len(t, restored.tokens["three"].spenders, 1)
	require.Equal(t, outcomeSpent, restored.apply(100, spend("one", "b", 1, 14)).outcome)

	// Uses are forgotten a day after the token expired, not earlier, because clocks may be wrong by hours.
	require.Equal(t, outcomeSpent, apply(spend("one", "b", 1, 1000+tokenMemory)))
	require.Equal(t, outcomeOK, apply(spend("new", "b", 1, 1001+tokenMemory)))
	require.Len(t, table.tokens, 1)
}

func TestSpendIsBounded(t *testing.T) {
	table := newTable()
	for i := range maxSpent / MaxTokenUses {
		s := spentToken{expires: 1000}
		for j := range MaxTokenUses {
			s.spenders = append(s.spenders, fmt.Sprint(j))
		}
		table.tokens[fmt.Sprint(i)] = s
	}
	require.Equal(t, outcomeFull, table.apply(1, spend("more", "a", 1, 10)).outcome)
}
