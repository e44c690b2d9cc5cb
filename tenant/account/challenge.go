package account

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// A challenge of WebAuthn is a random text and its expiry, signed with the realm's key. So no node keeps it, and a stranger who asks for one
// costs nothing. The account remembers those that it has answered.
const (
	challengeTTL = 5 * time.Minute
	maxAnswered  = 16
)

type answered struct {
	Challenge string    `json:"challenge"`
	Until     time.Time `json:"until"`
}

func (r *Realm) purpose(what string) string {
	return what + " " + string(r.People) + " " + r.Project.String()
}

// signed reports whether one of the realm's keys has signed a text.
func (r *Realm) signed(what, text, signature string) bool {
	for key := range r.Keys {
		if token.ProjectOf(key) != r.Project {
			continue
		}
		if _, secret := r.Keys.SignerFor(r.Project, key); secret != "" && equal(signature, mac(secret, r.purpose(what), text)) {
			return true
		}
	}
	return false
}

func (r *Realm) newChallenge() ([]byte, error) {
	_, secret := r.Keys.SignerFor(r.Project, "")
	if secret == "" {
		return nil, errNoKey
	}
	text := random() + "." + strconv.FormatInt(time.Now().Add(challengeTTL).Unix(), 36)
	return []byte(text + "." + mac(secret, r.purpose("challenge"), text)), nil
}

// checkChallenge accepts a challenge of this realm, in base64url, until it expires.
func (r *Realm) checkChallenge(encoded string) (answered, error) {
	text, _ := base64.RawURLEncoding.DecodeString(encoded) // A malformed one has no signature.
	parts := strings.Split(string(text), ".")
	if len(parts) != 3 || !r.signed("challenge", parts[0]+"."+parts[1], parts[2]) {
		return answered{}, errChallenge
	}
	expires, _ := strconv.ParseInt(parts[1], 36, 64)
	if time.Now().Unix() >= expires {
		return answered{}, errChallenge
	}
	return answered{parts[0], time.Unix(expires, 0).Add(token.Leeway).UTC()}, nil // Another node's clock may be behind.
}

// answer notes a challenge, which may be answered once.
func (a *Account) answer(c answered) error {
	a.Answered = slices.DeleteFunc(a.Answered, func(o answered) bool { return time.Now().After(o.Until) })
	switch {
	case slices.ContainsFunc(a.Answered, func(o answered) bool { return o.Challenge == c.Challenge }):
		return errChallenge
	case len(a.Answered) >= maxAnswered:
		return errManySignIns
	}
	a.Answered = append(a.Answered, c)
	return nil
}
