package user

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// TokenID identifies a token without giving it away: a digest, a dot, and its expiry in Unix seconds.
type TokenID string

// IDOfToken returns the ID of a JWT. It leaves out the signature, which has more than one valid spelling.
func IDOfToken(jwt string, expires time.Time) TokenID {
	sum := sha256.Sum256([]byte(jwt[:strings.LastIndexByte(jwt, '.')+1]))
	return TokenID(fmt.Sprintf("%x.%d", sum[:8], expires.Unix()))
}

func (t TokenID) expired(now time.Time) bool {
	_, text, _ := strings.Cut(string(t), ".")
	seconds, _ := strconv.ParseInt(text, 10, 64) // The empty ID has expired.
	return seconds < now.Unix()
}

// EndTokens adds to EndedTokens, and forgets those that have expired.
func (u *User) EndTokens(tokens []TokenID, now time.Time) {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(u.EndedTokens, tokens))))
	u.EndedTokens = slices.DeleteFunc(all, func(t TokenID) bool { return t.expired(now) })
}
