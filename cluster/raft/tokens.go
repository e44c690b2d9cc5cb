package raft

import (
	"fmt"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// Limits of the recorded uses of join tokens.
const (
	MaxTokenUses    = 1000   // maximum uses of a token
	maxSpent        = 20_000 // maximum recorded uses of all tokens
	maxTokenBytes   = 64     // bytes of TokenUse.Token
	maxSpenderBytes = 160    // bytes of TokenUse.Spender
	tokenMemory     = 86400  // seconds for which uses are kept after the token expired; exceeds any difference between clocks
)

// TokenUse is one use of a join token.
type TokenUse struct {
	Token   string // the token's ID
	Uses    int    // number of allowed uses, 1 to MaxTokenUses
	Expires int64  // seconds since 1970
	Spender string // the node using it; repeated uses by the same one count once
	Now     int64  // the caller's time in seconds since 1970, because the table has no clock
}

func (u TokenUse) validate() error {
	switch {
	case u.Token == "" || len(u.Token) > maxTokenBytes || u.Spender == "" || len(u.Spender) > maxSpenderBytes:
		return fmt.Errorf("%w: token or spender is empty or too long", ErrInvalid)
	case u.Uses < 1 || u.Uses > MaxTokenUses:
		return fmt.Errorf("%w: a token allows 1 to %d uses, not %d", ErrInvalid, MaxTokenUses, u.Uses)
	case u.Expires <= 0 || u.Now <= 0:
		return fmt.Errorf("%w: token use has no time", ErrInvalid)
	}
	return nil
}

// tokens holds the used join tokens by ID. Values are never modified, because a snapshot may refer to them.
type tokens map[string]spentToken

type spentToken struct {
	expires  int64
	spenders []string // in order of use
}

// spend records a use if the token has one left.
func (t tokens) spend(u TokenUse) outcome {
	maps.DeleteFunc(t, func(_ string, s spentToken) bool { return s.expires+tokenMemory < u.Now })
	s := t[u.Token]
	switch {
	case slices.Contains(s.spenders, u.Spender):
		return outcomeOK // the spender repeats a request whose answer was lost
	case len(s.spenders) >= u.Uses:
		return outcomeSpent
	case t.uses() >= maxSpent:
		return outcomeFull
	}
	t[u.Token] = spentToken{expires: u.Expires, spenders: append(slices.Clip(s.spenders), u.Spender)}
	return outcomeOK
}

// uses returns the total number of recorded uses.
func (t tokens) uses() (n int) {
	for _, s := range t {
		n += len(s.spenders)
	}
	return n
}

func (t tokens) toProto() []*ownershippb.Spent {
	var out []*ownershippb.Spent
	for _, id := range slices.Sorted(maps.Keys(t)) {
		for _, spender := range t[id].spenders {
			out = append(out, &ownershippb.Spent{Token: id, ExpiresUnix: t[id].expires, Spender: spender})
		}
	}
	return out
}

// restore adds one use from a snapshot.
func (t tokens) restore(m *ownershippb.Spent) error {
	u := TokenUse{Token: m.GetToken(), Uses: MaxTokenUses, Expires: m.GetExpiresUnix(), Spender: m.GetSpender(), Now: 1}
	if err := u.validate(); err != nil {
		return err
	}
	s, known := t[u.Token]
	if slices.Contains(s.spenders, u.Spender) || len(s.spenders) >= MaxTokenUses || (known && s.expires != u.Expires) {
		return fmt.Errorf("%w: use of token %q contradicts the other uses", ErrInvalid, u.Token)
	}
	t[u.Token] = spentToken{expires: u.Expires, spenders: append(s.spenders, u.Spender)}
	return nil
}
