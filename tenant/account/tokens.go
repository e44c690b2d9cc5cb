package account

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	// accessTTL is long, because devices stay reachable for half of it while the database is away, and because a revocation does not wait for it.
	accessTTL = 12 * time.Hour
	// raceWindow is how long after its use a refresh token is taken for another tab's, whatever its idempotency key.
	raceWindow = 30 * time.Second

	refreshPrefix = "mrt_"
)

// idleLimit returns the time without a refresh after which a sign-in ends.
func (p People) idleLimit() time.Duration {
	if p == Operators {
		return 30 * 24 * time.Hour
	}
	return 180 * 24 * time.Hour
}

// Tokens are what a device keeps.
type Tokens struct {
	Token     string `json:"token"`
	ExpiresIn int    `json:"expires_in"` // seconds
	Refresh   string `json:"refresh_token"`
	User      string `json:"user"`
	Device    string `json:"device"`
}

// refreshToken is "mrt_" and these fields with dots between them. The secret is not stored, and the key of the signature is not given out: neither
// the database nor an old token is enough to make a new one.
type refreshToken struct {
	project         mesh.Project
	account, signIn string
	secret          string
	generation      uint64
	signature       string
}

func parseRefresh(text string) (t refreshToken, ok bool) {
	text, ok = strings.CutPrefix(text, refreshPrefix)
	parts := strings.SplitN(text, ".", 7)
	if !ok || len(parts) != 6 {
		return t, false
	}
	p, err := mesh.ParseProject(parts[0])
	generation, notNumber := strconv.ParseUint(parts[4], 10, 63)
	t = refreshToken{p, validID(parts[1]), validID(parts[2]), parts[3], generation, parts[5]}
	return t, err == nil && notNumber == nil && t.account != "" && t.signIn != ""
}

// ProjectOf returns the project that a refresh token names. It is the default one for any other text.
func ProjectOf(refresh string) mesh.Project {
	if t, ok := parseRefresh(refresh); ok {
		return t.project
	}
	return mesh.DefaultProject
}

func (s *SignIn) sign(generation uint64) string {
	return mac(s.Key, "refresh", strconv.FormatUint(generation, 10))
}

// rotate moves a sign-in on for a genuine token. It reports false if the token must be a copy.
//
// A generation above the stored one comes after a restore from a backup. The one before it is a request whose answer was lost, or that of another
// tab. Both get the newest token again.
func (s *SignIn) rotate(generation uint64, request string, now time.Time) bool {
	if generation >= s.Generation {
		s.Generation, s.Request, s.RenewedAt = generation+1, hash(request), now.UTC()
		return true
	}
	return generation+1 == s.Generation && (request != "" && equal(s.Request, hash(request)) || now.Sub(s.RenewedAt) <= raceWindow)
}

func (r *Realm) tokens(a *Account, s *SignIn, secret string) (*Tokens, error) {
	key, keySecret := r.Keys.SignerFor(r.Project, "")
	claims := token.Claims{Identity: mesh.Identity(a.User), SignIn: s.ID, Device: s.Device, Attributes: a.Attributes}
	if r.People == Operators { // A user's name is in the user's settings, where it can change.
		claims.Name = a.Name
	}
	access, err := token.Mint(key, keySecret, claims, accessTTL, time.Now())
	if err != nil {
		return nil, errNoKey
	}
	refresh := strings.Join([]string{r.Project.String(), a.ID, s.ID, secret, strconv.FormatUint(s.Generation, 10), s.sign(s.Generation)}, ".")
	return &Tokens{access, int(accessTTL / time.Second), refreshPrefix + refresh, a.User, s.Device}, nil
}

// admit signs a device in to an account, with the passkey that prove returns.
func (r *Realm) admit(ctx context.Context, account string, d Device, prove func(*edit) (*Passkey, error)) (out *Tokens, err error) {
	if err := r.Revocations.Check(ctx, r.Project, account); errors.Is(err, ErrUndecided) {
		return nil, err
	}
	_, err = r.change(ctx, Request{ID: account}, func(e *edit) error {
		p, err := prove(e)
		if err != nil {
			return err
		} else if e.Held {
			return ErrHeld
		}
		now, secret := time.Now().UTC(), random()
		s := SignIn{ID: random(), Device: d.ID, Name: d.Name, Passkey: p.ID, CreatedAt: now, RenewedAt: now, Secret: hash(secret), Key: random()}
		p.UsedAt, e.confirm = now, true
		e.begin(s)
		out, err = r.tokens(e.Account, &s, secret)
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Refresh exchanges a refresh token for new tokens. request is the idempotency key, with which it may be repeated at any time, and may be empty.
// Errors: ErrSignedOut, ErrReplayed after it has ended the sign-in, ErrUndecided, and those of the Store.
func (r *Realm) Refresh(ctx context.Context, refresh, request string) (out *Tokens, err error) {
	t, ok := parseRefresh(refresh)
	if !ok || t.project != r.Project {
		return nil, ErrSignedOut
	}
	if err := r.Revocations.Check(ctx, r.Project, t.signIn); err != nil {
		return nil, err
	}
	_, err = r.change(ctx, Request{ID: t.account}, func(e *edit) (err error) {
		if out = nil; e.Account == nil {
			return ErrSignedOut
		}
		s := e.signIn(t.signIn)
		if s == nil || !equal(s.Secret, hash(t.secret)) || !equal(t.signature, s.sign(t.generation)) || time.Since(s.RenewedAt) > r.People.idleLimit() {
			return ErrSignedOut
		}
		before := s.Generation
		if !s.rotate(t.generation, request, time.Now()) {
			e.end(func(o SignIn) bool { return o.ID == t.signIn })
			return nil
		}
		if out, err = r.tokens(e.Account, s, t.secret); err == nil && s.Generation == before {
			return errUnchanged
		}
		return err
	})
	switch {
	case err != nil && !errors.Is(err, errUnchanged):
		return nil, err
	case out == nil:
		return nil, ErrReplayed
	}
	return out, nil
}

// errUnchanged ends a change that has nothing to store.
var errUnchanged = errors.New("account: unchanged")
